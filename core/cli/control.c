/* `hivemind control`: commands to operate and recover the control plane. */
#include "core/cli/cli.h"

static const struct hm_command *const verbs[] = {
    &hm_command_control_status,  &hm_command_control_found,
    &hm_command_control_secure,  &hm_command_control_backup,
    &hm_command_control_restore, &hm_command_control_recover,
    &hm_command_control_rejoin,  NULL,
};

const struct hm_command hm_command_control = {
    .name = "control",
    .words = "COMMAND",
    .help = "state and recovery of the control plane",
    .doc = "The control plane: the nodes that decide by a quorum.",
    .verbs = verbs,
};
