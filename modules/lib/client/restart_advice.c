#include "modules/lib/client/restart_advice.h"

#include "core/plugin_host/loading/installation.h"

#include <hivemind/base.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* modules/commands/setup/role.sh searches for this text. */
#define PHRASE_NEEDS_RESTART "require a restart"
#define DIRECTORY            HM_SETUP_DIRECTORY "/"
#define SUFFIX               ".yaml"

void hm_print_restart_keys(const char *file, const char *keys)
{
    HM_LOCAL(hm_buf, text);
    HM_AUTO_FREE char *resolved = realpath(file, nullptr);
    const char *path = resolved ? resolved : file;
    const size_t size = strlen(path);
    hm_buf_printf(&text, "%s: these changes " PHRASE_NEEDS_RESTART " of the node: %s", file, keys);
    if (strcmp(path, HM_SETUP_FILE) == 0) {
        hm_buf_append_text(&text, ". Run:\n  systemctl restart hivemind");
    } else if (size > strlen(DIRECTORY SUFFIX) &&
               strncmp(path, DIRECTORY, strlen(DIRECTORY)) == 0 &&
               strcmp(path + size - strlen(SUFFIX), SUFFIX) == 0) {
        hm_buf_printf(&text, ". Run:\n  systemctl restart hivemind@%.*s",
                      (int)(size - strlen(DIRECTORY SUFFIX)), path + strlen(DIRECTORY));
    }
    (void)fprintf(stderr, "%s\n", hm_buf_text(&text));
}
