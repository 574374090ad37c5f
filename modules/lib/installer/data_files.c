#include "modules/lib/installer/data_files.h"

#include "core/io/disk/disk.h"
#include "core/io/os/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

bool hm_setup_read_data_file(const char *directory, const char *file, struct hm_buf *out)
{
    /* hm_disk_open would create the directory. */
    HM_AUTO_CLOSE int fd =
        access(directory, F_OK) == 0 ? hm_disk_open(AT_FDCWD, directory, true) : -1;
    return fd >= 0 && hm_text_read_at(fd, file, out);
}

enum hm_status hm_setup_replace_data_file(const char *directory, const char *file,
                                          struct hm_bytes content, struct hm_buf *error)
{
    HM_LOCAL(hm_buf, path);
    HM_AUTO_CLOSE int fd = hm_disk_open(AT_FDCWD, directory, true);
    if (fd < 0) {
        hm_buf_printf(error, "cannot open %s: %s", directory, strerror(errno));
        return HM_IO;
    }
    struct hm_disk_op op = {.kind = HM_DISK_REPLACE, .bytes = content};
    (void)snprintf(op.file, sizeof op.file, "%s", file);
    hm_buf_printf(&path, "/proc/self/fd/%d", fd);
    const enum hm_status status = hm_disk_run_ops(hm_buf_text(&path), &op, 1);
    if (status != HM_OK) {
        hm_buf_printf(error, "cannot write %s/%s: %s", directory, file, hm_status_text(status));
    }
    return status;
}
