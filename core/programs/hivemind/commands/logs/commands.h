/* The commands for replicated logs. */
#pragma once

#include "core/programs/hivemind/framework/cli.h"

extern const struct hm_command hm_command_log;
