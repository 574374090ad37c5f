#include "core/conf/plain_file.h"

#include <hivemind/base.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define PART_BYTES ((size_t)64 << 10)

/* An attacker with write access to a directory could plant a symlink to a file that only this
 * process can read, and have its content published. A link is therefore followed only if it
 * belongs to root or to the file's owner, or if the file is world-readable. */
static bool may_link(const struct stat *link, const struct stat *about)
{
    return !S_ISLNK(link->st_mode) || link->st_uid == 0 || link->st_uid == about->st_uid ||
           (about->st_mode & S_IROTH);
}

/* Opens a regular file for reading. On failure, returns -1 and sets errno, to EINVAL if the file
 * is not regular or to EXDEV if may_link rejects the symlink. */
static int open_plain(const char *path, struct stat *about)
{
    char opened[sizeof "/proc/self/fd/-2147483648"];
    struct stat link = {0};
    HM_AUTO_CLOSE int path_fd = open(path, O_PATH | O_CLOEXEC | O_NOFOLLOW);
    if (path_fd >= 0 && fstat(path_fd, &link) == 0 && S_ISLNK(link.st_mode)) {
        close(path_fd);
        path_fd = open(path, O_PATH | O_CLOEXEC);
    }
    if (path_fd < 0) {
        return -1;
    }
    snprintf(opened, sizeof opened, "/proc/self/fd/%d", path_fd);
    bool is_plain = fstat(path_fd, about) == 0 && S_ISREG(about->st_mode);
    errno = is_plain ? EXDEV : EINVAL;
    return is_plain && may_link(&link, about) ? open(opened, O_RDONLY | O_CLOEXEC) : -1;
}

const char *hm_plain_file_read(const char *path, size_t max_bytes, struct hm_buf *out,
                               struct stat *about)
{
    size_t before = out->size;
    ssize_t got = 1;
    HM_AUTO_CLOSE int fd = open_plain(path, about);
    if (fd < 0) {
        switch (errno) {
        case EINVAL:
            return "not a regular file";
        case EXDEV:
            return "the path is another user's symbolic link to a private file: "
                   "change the link's owner to the file's owner or to root";
        default:
            return strerror(errno);
        }
    }
    while (got > 0 && out->size - before <= max_bytes) {
        size_t room = hm_min(max_bytes + 1 - (out->size - before), PART_BYTES);
        got = read(fd, hm_buf_extend(out, room), room);
        out->size -= room - (got > 0 ? (size_t)got : 0);
    }
    return got < 0 ? strerror(errno) : NULL;
}
