/* Additional names for commands, for users of other service discovery systems. */
#include "core/plugin_host/command_line/cli.h"
#include "modules/commands/services/commands.h"

const struct hm_command hm_command_nodes = {
    .name = "nodes",
    .help = "list the nodes of the cluster (same as members)",
    .alias_of = &hm_command_members,
};

const struct hm_command hm_command_register = {
    .name = "register",
    .help = "register a service (same as announce)",
    .alias_of = &hm_command_announce,
};

const struct hm_command hm_command_deregister = {
    .name = "deregister",
    .help = "deregister a service (same as withdraw)",
    .alias_of = &hm_command_withdraw,
};
