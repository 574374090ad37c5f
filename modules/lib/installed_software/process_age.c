#include "modules/lib/installed_software/process_age.h"
#include "core/io/os/directory_listing.h"
#include "core/io/os/text_file.h"

#include <hivemind/system.h>

#include <ctype.h>
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* What /proc/PID/stat has after the program's name, which may contain blanks and brackets: the
 * state, the parent, 17 other numbers, and the start. */
#define STAT_FIELDS \
    ") %*c %d %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %" SCNu64

bool hm_process_parse_stat(const char *text, int *parent, uint64_t *start_ticks)
{
    const char *bracket = strrchr(text, ')');
    return bracket && sscanf(bracket, STAT_FIELDS, parent, start_ticks) == 2;
}

static bool read_stat(int pid, int *parent, uint64_t *start_ticks)
{
    HM_LOCAL(hm_buf, text);
    return hm_text_read_proc(pid, "stat", &text) &&
           hm_process_parse_stat(hm_buf_text(&text), parent, start_ticks);
}

static uint64_t find_youngest_child(int pid, uint64_t start_ticks)
{
    HM_LISTING(listing, opendir("/proc"));
    struct dirent *entry;
    while (listing && (entry = readdir(listing)) != NULL) {
        int parent = 0;
        uint64_t ticks = 0;
        if (isdigit((unsigned char)entry->d_name[0]) &&
            read_stat(atoi(entry->d_name), &parent, &ticks) && parent == pid &&
            ticks > start_ticks) {
            start_ticks = ticks;
        }
    }
    return start_ticks;
}

/* True if a matching file was changed in this period. Uses the inode's change time, because the
 * modification time of a copied or renamed file may be older. */
static bool is_any_newer(const char *pattern, int64_t since_ms, int64_t until_ms)
{
    HM_AUTO(globfree) glob_t found = {0};
    bool newer = false;
    glob(pattern, 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc && !newer; i++) {
        struct stat about;
        if (stat(found.gl_pathv[i], &about) == 0) {
            int64_t at_ms = (int64_t)about.st_ctim.tv_sec * 1000 + about.st_ctim.tv_nsec / 1000000;
            newer = at_ms > since_ms && at_ms <= until_ms;
        }
    }
    return newer;
}

bool hm_process_is_older(int pid, bool workers, const char *const *paths)
{
    int parent;
    uint64_t ticks;
    bool older = false;
    if (pid <= 0 || !read_stat(pid, &parent, &ticks)) {
        return false;
    }
    if (workers) {
        ticks = find_youngest_child(pid, ticks);
    }
    /* The start time is rounded up to a whole tick. Timestamps in the future mean that the clock
     * stepped backward, and are ignored. */
    int64_t since_boot_ms = (int64_t)((ticks + 1) * 1000 / (uint64_t)sysconf(_SC_CLK_TCK));
    int64_t wall_ms = (int64_t)hm_wall_ms();
    int64_t start_ms = wall_ms - (int64_t)hm_clock_ms(CLOCK_BOOTTIME) + since_boot_ms;
    for (size_t i = 0; paths[i] && !older; i++) {
        older = is_any_newer(paths[i], start_ms, wall_ms);
    }
    return older;
}
