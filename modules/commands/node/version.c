/* `hivemind version`: prints the version of this program. */
#include "core/plugin_host/command_line/cli.h"
#include "modules/commands/node/commands.h"

#include <stdio.h>

static int run_version(struct hm_invocation *)
{
    puts(argp_program_version);
    return EXIT_OK;
}

const struct hm_command hm_command_version = {
    .name = "version",
    .help = "print the version",
    .doc = "Print the version of this program. `hivemind status` shows the version of the running "
           "node.",
    .is_local = true,
    .run = run_version,
};
