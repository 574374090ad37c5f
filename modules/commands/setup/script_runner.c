#include "modules/commands/setup/script_runner.h"

#include "core/io/machine/program.h"
#include "core/plugin_host/command_line/cli.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

void hm_script_path(const char *name, struct hm_buf *out)
{
    char directory[PATH_MAX];
    if (hm_program_directory(directory)) {
        hm_buf_printf(out, "%s/../lib/hivemind/%s", directory, name);
    }
}

int hm_become_script(const char *name, const char *verb, const char *const *words)
{
    const char *argv[HM_COMMAND_ARGUMENTS_MAX + 3] = {name, verb};
    HM_LOCAL(hm_buf, path);
    hm_script_path(name, &path);
    memcpy(argv + 2, words, HM_COMMAND_ARGUMENTS_MAX * sizeof *words);
    fflush(stdout);
    execv(hm_buf_text(&path), (char *const *)argv);
    hm_print_error("%s: %s", hm_buf_text(&path), strerror(errno));
    return EXIT_FAILED;
}
