/* The commands that register, drain and list services, and the other commands of operations.def. */
#pragma once

#include "core/plugin_host/command_line/cli.h"

extern const struct hm_command hm_command_announce;
extern const struct hm_command hm_command_withdraw;
extern const struct hm_command hm_command_reload;
extern const struct hm_command hm_command_drain;
extern const struct hm_command hm_command_undrain;
extern const struct hm_command hm_command_services;
extern const struct hm_command hm_command_members;
extern const struct hm_command hm_command_control_status;

/* Aliases. */
extern const struct hm_command hm_command_register;
extern const struct hm_command hm_command_deregister;
extern const struct hm_command hm_command_nodes;

/* The `check` function of a command with an operation. Validates the parameters, and builds the
 * request in invocation->own, which is a struct hm_message. */
void hm_operation_read_parameters(struct hm_invocation *invocation, struct argp_state *state);

/* The `run` functions of `hivemind services` and `hivemind withdraw`. */
int hm_run_withdraw(struct hm_invocation *invocation);
int hm_run_services(struct hm_invocation *invocation);
