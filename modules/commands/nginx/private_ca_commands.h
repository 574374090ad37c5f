/* `hivemind https on --private-ca` and `hivemind https root`. */
#pragma once

#include <hivemind/command.h>

/* Runs `hivemind https on` with --private-ca. Returns the exit code. */
int hm_https_enable_private_ca(struct hm_cli *cli);

extern const struct hm_cli_command hm_https_root_command;
