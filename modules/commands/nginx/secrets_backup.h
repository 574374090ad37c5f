/* `hivemind https backup`. */
#pragma once

#include <hivemind/command.h>

extern const struct hm_cli_command hm_https_backup_command;
