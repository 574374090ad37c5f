/* Shared by the commands of `hivemind log`. */
#pragma once

#include "core/plugin_host/command_line/cli.h"

/* Added to --timeout: the node's own timeout to find out that there is no quorum. */
#define HM_LOG_NODE_MS 2000u

/* Checks the first argument: the name of a log, or role.NAME for the log of a role. */
void hm_log_check(struct hm_invocation *invocation, struct argp_state *state);
/* Prints the answer to a change or an append: the node's text, or if it is empty "log NAME" and
 * `what`. */
void hm_log_print_answer(const struct hm_invocation *invocation, const struct hm_answer *answer,
                         const char *what);

/* ---- log_append.c ---- */

extern const struct hm_command hm_command_log_append;
extern const struct hm_command hm_command_log_session;

/* ---- log_read.c ---- */

extern const struct hm_command hm_command_log_read;
extern const struct hm_command hm_command_log_follow;

/* ---- log_list.c ---- */

extern const struct hm_command hm_command_log_list;
extern const struct hm_command hm_command_log_members;
