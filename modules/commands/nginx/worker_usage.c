#include "modules/commands/nginx/worker_usage.h"

#include "core/io/os/directory_listing.h"
#include "core/io/os/text_file.h"
#include "modules/commands/nginx/nginx_children.h"
#include "ngx_hivemind/protocol/connection_limit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Returns the limit that the worker has reported as exhausted, or 0. Lines are matched from their
 * start, because the rest of a line can contain text from a client. */
static unsigned find_logged_limit(struct hm_bytes log, int worker_pid)
{
    struct hm_bytes line;
    while (hm_text_line(&log, &line)) {
        char text[160];
        int pid, prefix_size = 0, request_size = 0, matched_size = 0;
        unsigned limit;
        snprintf(text, sizeof text, "%.*s", HM_TEXT(line));
        if (sscanf(text, "%*s %*s [alert] %9d#%*u: %n", &pid, &prefix_size) != 1 ||
            pid != worker_pid) {
            continue;
        }
        (void)sscanf(text + prefix_size, "*%*u %n", &request_size); /* optional connection number */
        const char *message = text + prefix_size + request_size;
        if (sscanf(message, "%9u worker_connections are not enough%n", &limit, &matched_size) ==
                1 &&
            matched_size) {
            return limit;
        }
    }
    return 0;
}

static void count_descriptors(int pid, struct hm_worker_usage *usage)
{
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/fd", pid);
    HM_LISTING(listing, opendir(path));
    const struct dirent *entry;
    while (listing && (entry = readdir(listing)) != NULL) {
        char target[sizeof "socket:"] = "";
        if (entry->d_name[0] == '.') {
            continue;
        }
        /* Without CAP_SYS_PTRACE, as in a container, every descriptor is counted as a socket. */
        bool is_unknown = readlinkat(dirfd(listing), entry->d_name, target, sizeof target - 1) < 0;
        if (is_unknown || strcmp(target, "socket:") == 0) {
            usage->connections++;
        }
        usage->files++;
    }
}

/* Returns the soft limit on open files, or UINT_MAX if the limit is unknown. */
static unsigned read_file_limit(int pid)
{
    HM_LOCAL(hm_buf, limits);
    unsigned limit;
    (void)hm_text_read_proc(pid, "limits", &limits);
    const char *line = strstr(hm_buf_text(&limits), "Max open files");
    return line && sscanf(line, "Max open files %u", &limit) == 1 ? limit : UINT_MAX;
}

bool hm_worker_usage_measure(const struct hm_nginx_install *nginx, int master_pid,
                             struct hm_worker_usage *out)
{
    struct hm_worker_usage busiest = {0};
    unsigned logged_limit = 0;
    HM_LOCAL(hm_buf, log);
    hm_nginx_read_log_tail(master_pid, &log);
    HM_LISTING(processes, opendir("/proc"));
    const struct dirent *entry;
    while (processes && (entry = readdir(processes)) != NULL) {
        int pid = atoi(entry->d_name);
        if (pid <= 0 || !hm_nginx_is_active_worker(pid, master_pid)) {
            continue;
        }
        struct hm_worker_usage usage = {.files_max = read_file_limit(pid)};
        count_descriptors(pid, &usage);
        if (usage.files > busiest.files) {
            busiest = usage;
        }
        if (!logged_limit) {
            logged_limit = find_logged_limit(hm_buf_view(&log), pid);
        }
    }
    unsigned limit = nginx->worker_connections;
    if (nginx->is_member) {
        limit = (unsigned)hm_worker_connections(limit, busiest.files_max);
    }
    /* The logged limit takes precedence, because the files may have changed without a reload. */
    busiest.was_exhausted = logged_limit != 0;
    busiest.connections_max = logged_limit ? logged_limit : limit;
    if (!busiest.files || !busiest.connections_max) {
        return false;
    }
    *out = busiest;
    return true;
}
