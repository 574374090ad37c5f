/* The commands `site`, `password`, `split`, `pause`, `resume` and `traffic`. */
#pragma once

#include <hivemind/command.h>

extern const struct hm_cli_command hm_command_password, hm_command_split, hm_command_pause,
    hm_command_resume, hm_command_traffic;
/* The subcommands of `hivemind site`; NULL-terminated. */
extern const struct hm_cli_command *const hm_site_commands[];
