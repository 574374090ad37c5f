#include "modules/roles/store/clock_file.h"

#include <hivemind/base.h>

#include <endian.h>
#include <fcntl.h>
#include <unistd.h>

struct clock_record {
    uint64_t time;       /* little-endian */
    uint64_t complement; /* of `time`, to detect corruption */
};

static int open_clock_file(const char *path, int flags)
{
    HM_LOCAL(hm_buf, name);
    hm_buf_printf(&name, "%s" HM_STORE_CLOCK_SUFFIX, path);
    return open(hm_buf_text(&name), flags | O_CLOEXEC | O_NOFOLLOW, 0600);
}

void hm_store_save_clock(const char *path, uint64_t time)
{
    struct clock_record record = {.time = htole64(time), .complement = ~htole64(time)};
    int fd = open_clock_file(path, O_WRONLY | O_CREAT);
    if (fd >= 0) {
        (void)!write(fd, &record, sizeof record);
        close(fd);
    }
}

uint64_t hm_store_load_clock(const char *path)
{
    struct clock_record record;
    HM_AUTO_CLOSE int fd = open_clock_file(path, O_RDONLY);
    bool is_complete = fd >= 0 && read(fd, &record, sizeof record) == (ssize_t)sizeof record;
    return is_complete && record.complement == ~record.time ? le64toh(record.time) : 0;
}
