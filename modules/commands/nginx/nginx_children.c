#include "modules/commands/nginx/nginx_children.h"

#include "core/io/os/directory_listing.h"
#include "core/io/os/text_file.h"
#include "modules/lib/installed_software/process_age.h"

#include <stdlib.h>
#include <string.h>

/* nginx truncates a title if its arguments and environment are short, so `start` is one word. */
static bool is_active_child(int pid, int master_pid, const char *start)
{
    HM_LOCAL(hm_buf, status);
    HM_LOCAL(hm_buf, title);
    int parent_pid;
    uint64_t start_ticks;
    if (!hm_text_read_proc(pid, "stat", &status) ||
        !hm_process_parse_stat(hm_buf_text(&status), &parent_pid, &start_ticks) ||
        parent_pid != master_pid) {
        return false;
    }
    return hm_text_read_proc(pid, "cmdline", &title) && strstr(hm_buf_text(&title), start) &&
           !strstr(hm_buf_text(&title), "shutting down");
}

bool hm_nginx_is_active_worker(int pid, int master_pid)
{
    return is_active_child(pid, master_pid, "nginx: worker");
}

int hm_nginx_find_node_process(int master_pid)
{
    HM_LISTING(processes, opendir("/proc"));
    const struct dirent *entry;
    while (processes && (entry = readdir(processes)) != nullptr) {
        int pid = (int)strtol(entry->d_name, nullptr, 10);
        if (pid > 0 && is_active_child(pid, master_pid, "nginx: hivemind")) {
            return pid;
        }
    }
    return 0;
}
