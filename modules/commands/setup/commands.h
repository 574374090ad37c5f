/* The top-level commands of this module. */
#pragma once

#include "core/plugin_host/command_line/cli.h"

extern const struct hm_command hm_command_backup, hm_command_dev, hm_command_forget,
    hm_command_init, hm_command_join, hm_command_keygen, hm_command_leave, hm_command_restore,
    hm_command_role, hm_command_rotate_keys;
