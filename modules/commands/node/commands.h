/* The commands that run and inspect a node, and describe the program. */
#pragma once

#include "core/plugin_host/command_line/cli.h"

extern const struct hm_command hm_command_check_config;
extern const struct hm_command hm_command_complete;
extern const struct hm_command hm_command_metrics;
extern const struct hm_command hm_command_protocol;
extern const struct hm_command hm_command_run;
extern const struct hm_command hm_command_schema;
extern const struct hm_command hm_command_status;
extern const struct hm_command hm_command_version;

/* Queries the node at `socket` for the changed keys in `file` (an absolute path) that require a
 * restart, and lists them in the empty buffer `keys`. HM_BAD_CONFIG: the node cannot load the
 * file, and `keys` has the reason. Any other error: the node uses another file, or does not
 * respond. */
enum hm_status hm_query_restarts(const char *socket, const char *file, struct hm_buf *keys);
