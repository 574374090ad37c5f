/* Detects that a configuration needs a resource which another running node already uses. */
#pragma once

#include "core/plugin_host/loading/node_paths.h"

/* Returns true, and appends a line per resource to `error`, if a running node that was started from
 * another file in the directory of `file` uses the same data directory, control socket or port.
 * Files in other directories are ignored: a tool such as Ansible validates a temporary copy of the
 * file of the running node. */
bool hm_node_conflicts_find(const char *file, const struct hm_settings *settings,
                            const struct hm_node_location *location, struct hm_buf *error);
