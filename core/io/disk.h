/* The data directory of a node. One thread does the disk operations, in the order in which they
 * were submitted. */
#pragma once

#include "core/base/status.h"
#include "core/engine/disk.h"

#include <sys/types.h>

#include <uv.h>

#define HM_DISK_LOCK_FILE "lock"
/* After a small file was replaced, its predecessor stays next to it, and its space is used by the
 * next replacement: so small files can be written on a full disk. */
#define HM_DISK_SPARE_SUFFIX    ".new"
#define HM_DISK_SPARE_BYTES_MAX 4096u
/* Room for the log on a disk that others have filled: a file that only the disk's thread makes
 * shorter. */
#define HM_DISK_RESERVE_FILE "reserve" HM_DISK_SPARE_SUFFIX

/* ---- at the start ---- */

/* Creates the directory (mode 0700, parents 0755) unless it exists. HM_DENIED, HM_IO: it cannot be
 * created, or the path is no directory; a sentence is appended to `error`. */
HM_MUST_USE enum hm_status hm_disk_make(const char *directory, struct hm_buf *error);

/* Opens a directory (O_PATH) for root, where another user may own one on the way and exchange its
 * names at any time. Each name is opened without following it, and what was opened is checked: with
 * `follow` it may be a link of root in a directory where only root can write. What is missing is
 * made by the rights of the owner above. Returns -1 with errno. */
int hm_disk_open(int from, const char *path, bool follow);
/* Opens a name in a directory, not following it, by the rights of the directory's owner. Root may
 * have no others: many containers take CAP_DAC_OVERRIDE from it. Returns -1 with errno. */
int hm_disk_open_in(int directory, const char *name, int flags);

/* HM_WRONG_FEATURE, with a sentence in `error`: a release 0.x wrote the directory, which must not
 * be modified. hm_disk_give and hm_disk_lock check this before they change anything. */
HM_MUST_USE enum hm_status hm_disk_check_format(const char *directory, struct hm_buf *error);

/* Creates the directory likewise, and changes the owner of it and of those files in it that have
 * its owner, which only root can: the owner may have moved files of others there. Errors as above;
 * the owner of some files may have changed then. */
HM_MUST_USE enum hm_status hm_disk_give(const char *directory, uid_t uid, gid_t gid,
                                        struct hm_buf *error);

/* If this process is root: gives a file that it has written to the owner of the directory, as whom
 * the node may run next time. Not a file with several links: its content existed before. */
void hm_disk_give_file(int directory, int file);

/* Creates the directory likewise, and locks it for this process: `*lock` is the descriptor that
 * holds the lock until it is closed. HM_BUSY: another process has it. HM_DENIED, HM_IO: the
 * directory cannot be created or written. A sentence is appended to `error`. */
HM_MUST_USE enum hm_status hm_disk_lock(const char *directory, int *lock, struct hm_buf *error);

/* Reads all files of the directory but the lock, after syncing them. Segments of a journal are read
 * on demand, through their source. Leftovers of an interrupted replacement are removed, unless they
 * are small. On success `*files` is an array of `*count` for hm_disk_files_free; on failure (HM_IO,
 * HM_DENIED) a sentence is in `error`. */
HM_MUST_USE enum hm_status hm_disk_load(const char *directory, struct hm_disk_file **files,
                                        size_t *count, struct hm_buf *error);
void hm_disk_files_free(struct hm_disk_file *files, size_t count);

/* Reads files of a directory that is there, also while it is written. For hm_disk_source_free. */
struct hm_disk_source *hm_disk_source_new(const char *directory);
/* NULL is fine. */
void hm_disk_source_free(struct hm_disk_source *source);

/* Moves the control data of a node that is not running out of the way: journal, snapshots and
 * identity go into a new directory `quarantine-NUMBER` below, whose name is appended to `where`.
 * What the node was stays as HM_NODE_REJOIN_FILE. After a failure (a sentence in `error`) it can be
 * repeated; until it succeeds the node does not start from what is left. */
HM_MUST_USE enum hm_status hm_disk_put_aside(const char *directory, struct hm_buf *where,
                                             struct hm_buf *error);

/* Does disk operations at once and in order, for a command. Errors as for a batch of
 * hm_disk_submit. */
HM_MUST_USE enum hm_status hm_disk_do(const char *directory, const struct hm_disk_op *ops,
                                      size_t count);

/* ---- while running ---- */

struct hm_disk;

/* How long a sync (fdatasync) takes. */
#define HM_DISK_SYNC_BOUNDS 13u
struct hm_disk_times {
    uint64_t p50_us; /* over the latest 256 syncs; 0: there was none */
    uint64_t p99_us;
    uint64_t reserve_used;          /* bytes that the log has taken of its reserve */
    struct hm_metric_histogram all; /* since the start, in microseconds */
    uint64_t counts[HM_DISK_SYNC_BOUNDS + 1];
};

/* Starts a disk. `directory` NULL: nothing is written, and every batch succeeds. The loop calls
 * `done` once for each batch, in order. `times` is updated before that; it must outlive the disk,
 * and may be NULL. */
struct hm_disk *hm_disk_new(uv_loop_t *loop, const char *directory, struct hm_disk_times *times,
                            void (*done)(void *context, uint64_t number, enum hm_status status),
                            void *context);

/* Queues a batch. It is copied, but for the bytes of a REPLACE, which have to live until `done` or
 * hm_disk_free. A batch ends at the first operation that fails: HM_NO_SPACE, HM_EXISTS (ALLOCATE of
 * an existing file), HM_IO. Batches that were queued before `done` reported the failure fail, too,
 * without being tried: nothing may be written behind a gap. */
void hm_disk_submit(struct hm_disk *disk, const struct hm_disk_op *ops, size_t count,
                    uint64_t number);

/* Completes what is queued without calling `done`, and ends the thread. The loop must run once
 * more. NULL is fine. */
void hm_disk_free(struct hm_disk *disk);
