/* `hivemind control`: commands to operate and recover the control plane. */
#include "modules/commands/services/commands.h"
#include "modules/roles/control/commands.h"
#include "modules/sites/commands.h"

static const struct hm_command *const verbs[] = {
    &hm_command_control_status,
    &hm_command_control_bootstrap,
    &hm_command_control_backup,
    &hm_command_control_restore,
    &hm_command_control_recover,
    &hm_command_control_rejoin,
    NULL,
};

const struct hm_command hm_command_control = {
    .name = "control",
    .words = "COMMAND",
    .help = "inspect, back up and recover the control plane",
    .doc = "Manage the control plane: the control nodes, which commit changes by quorum.",
    .verbs = verbs,
};

static const struct hm_command *const commands[] = {&hm_command_control, &hm_command_upgrade, NULL};
static const struct hm_cli_command *const top_level[] = {&hm_command_password, &hm_command_split,
                                                         &hm_command_pause,    &hm_command_resume,
                                                         &hm_command_traffic,  NULL};

const struct hm_commands hm_control_commands = {
    .abi = HM_ABI,
    .name = "site",
    .help = "declare sites' routes, allowlists and logins",
    .doc = "Manage declared sites, whose rules do not depend on the instances that are running.",
    .list = hm_site_commands,
    .top_level = top_level,
    .internal = commands,
};
