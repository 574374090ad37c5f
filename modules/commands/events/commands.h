/* The commands that emit and follow events. */
#pragma once

#include "core/plugin_host/command_line/cli.h"

extern const struct hm_command hm_command_emit;
extern const struct hm_command hm_command_events;
