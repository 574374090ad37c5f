/* The commands that authorize and revoke machines. */
#pragma once

#include "core/plugin_host/command_line/cli.h"

extern const struct hm_command hm_command_allow;
extern const struct hm_command hm_command_revoke;
extern const struct hm_command hm_command_token;
