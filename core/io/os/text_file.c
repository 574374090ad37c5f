#include "core/io/os/text_file.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

static bool read_all(int fd, size_t max_bytes, struct hm_buf *out)
{
    size_t before = out->size;
    ssize_t size = fd < 0 ? -1 : 1;
    while (size > 0 && out->size - before <= max_bytes) {
        uint8_t *into = hm_buf_extend(out, 4096);
        size = read(fd, into, 4096);
        out->size -= 4096 - (size_t)(size > 0 ? size : 0);
    }
    hm_close(fd);
    return size >= 0;
}

static int open_file(int directory, const char *path, int flags)
{
    return openat(directory, path, flags | O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
}

bool hm_text_read(const char *path, struct hm_buf *out)
{
    return read_all(open_file(AT_FDCWD, path, 0), HM_TEXT_FILE_BYTES_MAX, out);
}

bool hm_text_read_in(const char *directory, const char *file, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, path);
    hm_buf_printf(&path, "%s/%s", directory, file);
    return read_all(open_file(AT_FDCWD, hm_buf_text(&path), O_NOFOLLOW), HM_TEXT_FILE_BYTES_MAX,
                    out);
}

bool hm_text_read_at(int directory, const char *file, struct hm_buf *out)
{
    return read_all(open_file(directory, file, O_NOFOLLOW), HM_TEXT_FILE_BYTES_MAX, out);
}

bool hm_text_read_proc(int pid, const char *file, struct hm_buf *out)
{
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/%s", pid, file);
    return read_all(open_file(AT_FDCWD, path, 0), HM_TEXT_FILE_BYTES_MAX, out);
}

bool hm_text_read_large(const char *path, size_t max_bytes, struct hm_buf *out)
{
    int fd = open_file(AT_FDCWD, path, 0);
    return fd >= 0 && fcntl(fd, F_SETFL, 0) == 0 && read_all(fd, max_bytes, out);
}
