#include "core/io/machine/generated_file.h"
#include "core/base/hash.h"
#include "core/io/os/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define MARK       "# Written by `"
#define BEFORE_SUM "` ("

/* ---- content ---- */

void hm_generated_file_seal(const char *command, struct hm_bytes text, struct hm_buf *out)
{
    hm_buf_printf(
        out, MARK "%s" BEFORE_SUM "%08x). If you edit this file, it is no longer regenerated.\n",
        command, hm_crc32c(0, text));
    hm_buf_append(out, text.data, text.size);
}

bool hm_generated_file_is_written_by(const char *content, const char *command)
{
    HM_LOCAL(hm_buf, header);
    hm_buf_printf(&header, MARK "%s`", command);
    return strstr(content, hm_buf_text(&header)) != NULL;
}

/* Reads the checksum from a file's first line. False: it has none. */
static bool read_sum(struct hm_bytes line, uint32_t *sum)
{
    char text[256];
    return hm_text_copy(line, text, sizeof text) &&
           sscanf(text, MARK "%*[^`]" BEFORE_SUM "%8x", sum) == 1;
}

enum hm_generated_file_state hm_generated_file_compare(struct hm_bytes existing,
                                                       struct hm_bytes sealed)
{
    struct hm_bytes first;
    uint32_t sum;
    struct hm_bytes full_content = existing;
    (void)hm_text_line(&sealed, &first);
    bool marked = hm_text_line(&existing, &first) && read_sum(first, &sum);
    if (hm_bytes_equal(marked ? existing : full_content, sealed)) {
        return HM_GENERATED_SAME;
    }
    return marked && hm_crc32c(0, existing) == sum ? HM_GENERATED_STALE : HM_GENERATED_EDITED;
}

enum hm_generated_file_state hm_generated_file_check(const char *path, struct hm_bytes sealed)
{
    HM_LOCAL(hm_buf, existing);
    enum hm_generated_file_state how = HM_GENERATED_EDITED;
    if (hm_text_read(path, &existing)) {
        how = hm_generated_file_compare(hm_buf_view(&existing), sealed);
    } else if (errno == ENOENT || errno == ENOTDIR) {
        how = HM_GENERATED_MISSING;
    }
    return how;
}

/* ---- writing ---- */

static bool make_parents(char *path)
{
    for (char *slash = strchr(path + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = 0;
        bool made = mkdir(path, 0755) == 0 || errno == EEXIST;
        *slash = '/';
        if (!made) {
            return false;
        }
    }
    return true;
}

bool hm_file_append(int fd, struct hm_bytes text)
{
    while (text.size > 0) {
        ssize_t size = write(fd, text.data, text.size);
        if (size < 0 && errno != EINTR) {
            return false;
        }
        size_t taken = size > 0 ? (size_t)size : 0;
        text = (struct hm_bytes){text.data + taken, text.size - taken};
    }
    return true;
}

static bool fill_file(const char *path, struct hm_bytes text, const struct hm_file_owner *owner)
{
    HM_AUTO_CLOSE int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return fd >= 0 && hm_file_append(fd, text) && fchown(fd, owner->uid, owner->gid) == 0 &&
           fchmod(fd, owner->mode) == 0 && fsync(fd) == 0;
}

bool hm_file_sync_name(const char *path)
{
    char directory[PATH_MAX];
    const char *slash = strrchr(path, '/');
    snprintf(directory, sizeof directory, "%.*s", slash ? (int)(slash - path) + 1 : 1,
             slash ? path : ".");
    HM_AUTO_CLOSE int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd >= 0 && fsync(fd) == 0;
}

/* The temporary name begins with a dot, because programs that read all files of a directory skip
 * such names. */
enum hm_status hm_file_write(const char *path, struct hm_bytes text,
                             const struct hm_file_owner *owner, bool replaces, struct hm_buf *error)
{
    char fresh[PATH_MAX];
    const char *slash = strrchr(path, '/');
    snprintf(fresh, sizeof fresh, "%.*s/.%s.new", (int)(slash - path), path, slash + 1);
    bool ok = make_parents(fresh) && (unlink(fresh) == 0 || errno == ENOENT) &&
              fill_file(fresh, text, owner) &&
              (replaces ? rename(fresh, path) : link(fresh, path)) == 0;
    int why = errno;
    if (!ok || !replaces) {
        unlink(fresh);
    }
    if (ok) {
        (void)hm_file_sync_name(path);
        return HM_OK;
    }
    hm_buf_printf(error, "cannot write %s: %s", path, strerror(why));
    switch (why) {
    case EEXIST:
        return HM_EXISTS;
    case ENOSPC:
    case EDQUOT:
        return HM_NO_SPACE;
    case EACCES:
    case EPERM:
    case EROFS:
        return HM_DENIED;
    default:
        return HM_IO;
    }
}
