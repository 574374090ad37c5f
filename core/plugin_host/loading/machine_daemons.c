#include "core/plugin_host/loading/machine_daemons.h"

#include "core/base/memory.h"
#include "core/io/os/text_file.h"
#include "core/plugin_host/loading/installation.h"
#include "core/plugin_host/loading/node_paths.h"

#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void fini_daemon(struct hm_machine_daemon *daemon)
{
    hm_buf_fini(&daemon->unit);
    hm_buf_fini(&daemon->socket);
}

static void add_daemon(struct hm_machine_daemons *daemons, const char *file, bool is_main)
{
    struct hm_machine_daemon found = {.is_in_use = is_main};
    if (is_main) {
        hm_buf_append_text(&found.unit, "hivemind");
    } else {
        const char *name = strrchr(file, '/') + 1;
        HM_LOCAL(hm_buf, link);
        hm_buf_printf(&found.unit, "hivemind@%.*s", (int)(strlen(name) - strlen(".yaml")), name);
        hm_buf_printf(&link, "/etc/systemd/system/multi-user.target.wants/%.*s.service",
                      HM_TEXT(found.unit));
        found.is_in_use = access(hm_buf_text(&link), F_OK) == 0;
    }
    hm_put_u8(&found.unit, 0);
    hm_node_paths_find_control(file, &found.socket);
    if (hm_machine_daemons_have(daemons, (const char *)found.socket.data)) {
        fini_daemon(&found); /* another configuration file has the same control socket */
        return;
    }
    HM_APPEND(daemons->items, daemons->count) = found;
}

struct hm_machine_daemons hm_machine_daemons_find(void)
{
    struct hm_machine_daemons daemons = {0};
    HM_AUTO(globfree) glob_t files = {0};
    if (access(HM_SETUP_FILE, F_OK) == 0) {
        add_daemon(&daemons, HM_SETUP_FILE, true);
    }
    glob(HM_SETUP_DIRECTORY "/*.yaml", 0, NULL, &files);
    for (size_t i = 0; i < files.gl_pathc; i++) {
        if (strcmp(files.gl_pathv[i], HM_SETUP_FILE) != 0) {
            add_daemon(&daemons, files.gl_pathv[i], false);
        }
    }
    return daemons;
}

bool hm_machine_daemons_have(const struct hm_machine_daemons *daemons, const char *socket)
{
    return HM_FIND(daemons->items, daemons->count, one,
                   strcmp((const char *)one->socket.data, socket) == 0) != NULL;
}

bool hm_machine_daemon_find_file(int pid, char out[PATH_MAX])
{
    HM_LOCAL(hm_buf, line);
    const char *file = NULL;
    (void)hm_text_read_proc(pid, "cmdline", &line);
    hm_put_u8(&line, 0);
    const char *end = (const char *)line.data + line.size;
    const char *verb = (const char *)line.data + strlen((const char *)line.data) + 1;
    bool runs = verb < end && strcmp(verb, "run") == 0;
    for (const char *word = verb; runs && word < end; word += strlen(word) + 1) {
        const char *next = word + strlen(word) + 1;
        if ((strcmp(word, "-c") == 0 || strcmp(word, "--config") == 0) && next < end) {
            file = next;
        } else if (strncmp(word, "--config=", 9) == 0) {
            file = word + 9;
        } else if (strncmp(word, "-c", 2) == 0 && word[2]) {
            file = word + 2;
        }
    }
    bool found = file && *file && strlen(file) < PATH_MAX;
    if (found) {
        snprintf(out, PATH_MAX, "%s", file);
    }
    return found;
}

void hm_machine_daemons_fini(struct hm_machine_daemons *daemons)
{
    HM_FREE_ALL(daemons->items, daemons->count, item, fini_daemon(item));
}
