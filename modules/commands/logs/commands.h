/* The commands for replicated logs. */
#pragma once

#include "core/plugin_host/command_line/cli.h"

extern const struct hm_command hm_command_log;
