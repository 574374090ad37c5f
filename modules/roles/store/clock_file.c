#include "modules/roles/store/clock_file.h"

#include <hivemind/base.h>

#include <endian.h>
#include <fcntl.h>
#include <unistd.h>

struct clock_record {
    uint64_t time;       /* little-endian */
    uint64_t complement; /* of `time`, to detect corruption */
};

/* Release 2.1 reads and writes only `own`. */
struct clock_file {
    struct clock_record own;
    struct clock_record peer;
    uint64_t boot_id; /* little-endian */
};

static struct clock_record encode_time(uint64_t time)
{
    return (struct clock_record){.time = htole64(time), .complement = ~htole64(time)};
}

static uint64_t decode_time(struct clock_record record)
{
    return record.complement == ~record.time ? le64toh(record.time) : 0;
}

static int open_clock_file(const char *path, int flags)
{
    HM_LOCAL(hm_buf, name);
    hm_buf_printf(&name, "%s" HM_STORE_CLOCK_SUFFIX, path);
    return open(hm_buf_text(&name), flags | O_CLOEXEC | O_NOFOLLOW, 0600);
}

void hm_store_save_clock(const char *path, uint64_t own_time)
{
    struct clock_record record = encode_time(own_time);
    HM_AUTO_CLOSE int fd = open_clock_file(path, O_WRONLY | O_CREAT);
    if (fd >= 0) {
        (void)!write(fd, &record, sizeof record);
    }
}

void hm_store_flush_clock(const char *path, struct hm_store_saved_clock clock)
{
    struct clock_file file = {.own = encode_time(clock.own_time),
                              .peer = encode_time(clock.peer_time),
                              .boot_id = htole64(clock.boot_id)};
    HM_AUTO_CLOSE int fd = open_clock_file(path, O_WRONLY | O_CREAT);
    if (fd >= 0 && write(fd, &file, sizeof file) > 0) {
        (void)fdatasync(fd);
    }
}

struct hm_store_saved_clock hm_store_load_clock(const char *path)
{
    struct clock_file file = {}; /* a record that the file lacks stays invalid */
    HM_AUTO_CLOSE int fd = open_clock_file(path, O_RDONLY);
    if (fd >= 0) {
        (void)!read(fd, &file, sizeof file);
    }
    return (struct hm_store_saved_clock){.own_time = decode_time(file.own),
                                         .peer_time = decode_time(file.peer),
                                         .boot_id = le64toh(file.boot_id)};
}
