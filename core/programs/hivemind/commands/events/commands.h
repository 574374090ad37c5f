/* The commands that emit and follow events. */
#pragma once

#include "core/programs/hivemind/framework/cli.h"

extern const struct hm_command hm_command_emit;
extern const struct hm_command hm_command_events;
