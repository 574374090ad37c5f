/* The data directory of a stopped node, for the commands that replace its control data. */
#pragma once

#include "core/io/disk/disk.h"

/* A zeroed struct is a closed directory. The struct must not be moved while it is open. */
struct hm_locked_directory {
    const char *name; /* the path in messages; borrowed. NULL: the directory is closed */
    const char *path; /* the path for all file operations; refers to `opened` if that is set */
    int lock;         /* -1: not locked */
    int opened;       /* descriptor of the directory if the process is root; otherwise -1 */
    struct hm_disk_file *files; /* the files that the directory contained when it was locked */
    size_t file_count;
    char opened_path[sizeof "/proc/self/fd/-2147483648"];
};

/* Creates the directory if necessary, locks it so that no node can start in it, and reads its
 * files. Root follows no symlink that the node's user may create, even later. Returns the errors of
 * hm_disk_lock and hm_disk_load, with a message in `error`. The caller must always call
 * hm_locked_directory_fini. */
HM_MUST_USE enum hm_status hm_locked_directory_open(struct hm_locked_directory *directory,
                                                    const char *name, struct hm_buf *error);
/* Like hm_disk_quarantine. `files` still lists the moved files afterwards. */
HM_MUST_USE enum hm_status hm_locked_directory_quarantine(struct hm_locked_directory *directory,
                                                          struct hm_buf *where,
                                                          struct hm_buf *error);
void hm_locked_directory_fini(struct hm_locked_directory *directory);
