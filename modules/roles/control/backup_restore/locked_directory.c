#include "modules/roles/control/backup_restore/locked_directory.h"

#include "core/plugin_host/command_line/cli.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Replaces the /proc/self/fd path in a message with the directory's real path. */
static void name_directory(const struct hm_locked_directory *directory, struct hm_buf *message)
{
    HM_AUTO_FREE char *text = hm_copy_text(hm_buf_text(message));
    const char *at = strstr(text, directory->path);
    if (at) {
        message->size = (size_t)(at - text);
        hm_buf_printf(message, "%s%s", directory->name, at + strlen(directory->path));
    }
}

enum hm_status hm_locked_directory_open(struct hm_locked_directory *directory, const char *name,
                                        struct hm_buf *error)
{
    *directory = (struct hm_locked_directory){.name = name, .path = name, .lock = -1, .opened = -1};
    if (geteuid() == 0) {
        directory->opened = hm_disk_open(AT_FDCWD, name, true);
        if (directory->opened < 0) {
            hm_buf_printf(error,
                          "cannot open %s: %s. If this is a symbolic link, remove it, or set "
                          "`data_dir` to its target",
                          name, strerror(errno));
            return HM_IO;
        }
        snprintf(directory->opened_path, sizeof directory->opened_path, "/proc/self/fd/%d",
                 directory->opened);
        directory->path = directory->opened_path;
    }
    enum hm_status status = hm_disk_lock(directory->path, &directory->lock, error);
    if (status == HM_OK) {
        status = hm_disk_load(directory->path, &directory->files, &directory->file_count, error);
    }
    name_directory(directory, error);
    return status;
}

enum hm_status hm_locked_directory_quarantine(struct hm_locked_directory *directory,
                                              struct hm_buf *where, struct hm_buf *error)
{
    enum hm_status status = hm_disk_quarantine(directory->path, where, error);
    name_directory(directory, where);
    name_directory(directory, error);
    return status;
}

void hm_locked_directory_fini(struct hm_locked_directory *directory)
{
    if (directory->name) {
        hm_close(directory->lock);
        hm_close(directory->opened);
        hm_disk_files_free(directory->files, directory->file_count);
    }
}
