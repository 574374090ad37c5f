/* The commands of the module `control`. */
#pragma once

#include "core/cli/framework/cli.h"

#include <hivemind/command.h>

extern const struct hm_command hm_command_control, hm_command_control_backup,
    hm_command_control_bootstrap, hm_command_control_recover, hm_command_control_rejoin,
    hm_command_control_restore, hm_command_upgrade;
extern const struct hm_cli_command hm_command_split, hm_command_traffic;
/* The subcommands of `hivemind site`; NULL-terminated. */
extern const struct hm_cli_command *const hm_site_commands[];
