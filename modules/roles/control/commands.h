/* The commands of the module `control`. */
#pragma once

#include "core/plugin_host/command_line/cli.h"

extern const struct hm_command hm_command_control, hm_command_control_backup,
    hm_command_control_bootstrap, hm_command_control_recover, hm_command_control_rejoin,
    hm_command_control_restore, hm_command_upgrade;
