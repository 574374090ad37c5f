/* The data directory of a node. One thread does the disk operations, in the order in which they
 * were submitted. */
#pragma once

#include "core/base/status.h"
#include "core/effects/disk.h"

#include <sys/types.h>

#include <uv.h>

#define HM_DISK_LOCK_FILE "lock"
/* After a small file is replaced, its previous version remains under this suffix. The next
 * replacement reuses that space, so small files can be written on a full disk. */
#define HM_DISK_SPARE_SUFFIX    ".new"
#define HM_DISK_SPARE_BYTES_MAX 4096u
/* A file that reserves space for the log in case other programs fill the disk. Only the disk
 * thread shrinks it. */
#define HM_DISK_RESERVE_FILE "reserve" HM_DISK_SPARE_SUFFIX

/* ---- at startup ---- */

/* Creates the directory (mode 0700, parents 0755) unless it exists. Returns HM_DENIED or HM_IO,
 * with a message in `error`, if it cannot be created or the path is not a directory. */
HM_MUST_USE enum hm_status hm_disk_make_directory(const char *directory, struct hm_buf *error);

/* Safely opens a directory (O_PATH) as root, although another user may own a path component and
 * replace its entries at any time. Each component is opened with O_NOFOLLOW and then checked.
 * With `follow`, a symlink is followed only if root owns it and only root can write to its
 * directory. Missing directories are created as the owner of their parent. Returns -1 with errno
 * on failure. */
int hm_disk_open(int from, const char *path, bool follow);
/* Opens `name` in a directory with O_NOFOLLOW and the permissions of the directory's owner,
 * because root lacks CAP_DAC_OVERRIDE in many containers. Returns -1 with errno on failure. */
int hm_disk_open_in(int directory, const char *name, int flags);

/* Returns HM_WRONG_FEATURE, with a message in `error`, if the directory has a format below
 * HM_FEATURE_OLDEST, or an identity without a format. The directory must then not be modified.
 * hm_disk_change_owner and hm_disk_lock check this before any change. */
HM_MUST_USE enum hm_status hm_disk_check_format(const char *directory, struct hm_buf *error);

/* Creates the directory as hm_disk_make_directory does, and changes the owner of the directory and
 * its files. Requires root. Only files that belong to the directory's owner are changed, because
 * that user may have moved other users' files there. After an error, some owners may have
 * changed. */
HM_MUST_USE enum hm_status hm_disk_change_owner(const char *directory, uid_t uid, gid_t gid,
                                                struct hm_buf *error);

/* If this process is root, gives a file that it wrote to the directory's owner, as whom the node
 * may run next. Skips a file with several hard links, which may be someone else's file. */
void hm_disk_inherit_owner(int directory, int file);

/* Creates the directory as hm_disk_make_directory does, and locks it. The lock is held until the
 * descriptor `*lock` is closed. Returns HM_BUSY if another process holds the lock, and HM_DENIED
 * or HM_IO if the directory cannot be created or written, with a message in `error`. */
HM_MUST_USE enum hm_status hm_disk_lock(const char *directory, int *lock, struct hm_buf *error);

/* Syncs and reads the files of the directory, except the lock file. Journal segments are read on
 * demand through their `source`. Large leftovers of an interrupted replacement are removed. Free
 * the result with hm_disk_files_free. Returns HM_IO or HM_DENIED with a message in `error`. */
HM_MUST_USE enum hm_status hm_disk_load(const char *directory, struct hm_disk_file **files,
                                        size_t *count, struct hm_buf *error);
void hm_disk_files_free(struct hm_disk_file *files, size_t count);

/* Creates a reader for the files of an existing directory, which a node may be writing to. Free
 * it with hm_disk_source_free. */
struct hm_disk_source *hm_disk_source_new(const char *directory);
/* Accepts NULL. */
void hm_disk_source_free(struct hm_disk_source *source);

/* Moves the journal, snapshots, format and identity of a stopped node into a new subdirectory
 * `quarantine-NUMBER`, and appends its path to `where`. The old identity also remains as
 * HM_NODE_REJOIN_FILE. After a failure, `error` has a message and the call can be repeated;
 * until it succeeds, the node refuses to start from the remaining files. */
HM_MUST_USE enum hm_status hm_disk_quarantine(const char *directory, struct hm_buf *where,
                                              struct hm_buf *error);

/* Performs disk operations synchronously and in order, for a command. The errors are the same as
 * for hm_disk_submit. */
HM_MUST_USE enum hm_status hm_disk_run_ops(const char *directory, const struct hm_disk_op *ops,
                                           size_t count);

/* ---- while running ---- */

struct hm_disk;

/* Statistics of the duration of fdatasync. */
#define HM_DISK_SYNC_BOUNDS 13u
struct hm_disk_times {
    uint64_t p50_us;                /* median duration of the latest 15 syncs; 0: no sync yet */
    uint64_t p99_us;                /* 99th percentile of the latest 256 syncs */
    uint64_t reserve_used;          /* bytes of the reserve file that were released */
    struct hm_metric_histogram all; /* durations of all syncs since the start, in microseconds */
    uint64_t counts[HM_DISK_SYNC_BOUNDS + 1];
};

/* Starts a disk. `directory` NULL: nothing is written, and every batch succeeds. The loop calls
 * `done` once for each batch, in order. `times` is updated before that; it must outlive the disk,
 * and may be NULL. */
struct hm_disk *hm_disk_new(uv_loop_t *loop, const char *directory, struct hm_disk_times *times,
                            void (*done)(void *context, uint64_t number, enum hm_status status),
                            void *context);

/* Queues a copy of a batch. The bytes of a REPLACE are not copied, and must stay valid until
 * `done` or hm_disk_free. A batch stops at the first failed operation, with HM_NO_SPACE,
 * HM_EXISTS (ALLOCATE of an existing file) or HM_IO. Batches queued before `done` reported the
 * failure also fail, without being attempted, so that nothing is written after a gap. */
void hm_disk_submit(struct hm_disk *disk, const struct hm_disk_op *ops, size_t count,
                    uint64_t number);

/* Completes the queued batches without calling `done`, and joins the thread. The loop must run
 * once more. Accepts NULL. */
void hm_disk_free(struct hm_disk *disk);
