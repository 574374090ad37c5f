/* Disk operations that an engine requests. All files are in the node's data directory. The I/O
 * adapter executes the operations of a batch in order, then reports success or failure. */
#pragma once

#include "core/base/bytes.h"
#include "core/base/status.h"

#define HM_DISK_FILE_BYTES_MAX 64
#define HM_DISK_RESERVE_BYTES  (16u << 20) /* reserved for the log if the disk fills up */

enum hm_disk_op_kind {
    HM_DISK_ALLOCATE, /* create `file` with `size` zero bytes, durable; fails if it exists */
    HM_DISK_WRITE,    /* `bytes` at `offset` of `file`; durable only after a later SYNC */
    HM_DISK_SYNC,     /* make all earlier writes to `file` durable */
    HM_DISK_REPLACE,  /* atomically and durably replace `file` with `bytes` */
    /* Durably rename `file` to `to`, replacing any existing file. After a failure or a crash
     * during the rename, the file may have either name. */
    HM_DISK_RENAME,
    HM_DISK_REMOVE, /* remove `file`; a missing file is not an error */
};

struct hm_disk_op {
    enum hm_disk_op_kind kind;
    char file[HM_DISK_FILE_BYTES_MAX]; /* plain name without a slash */
    char to[HM_DISK_FILE_BYTES_MAX];   /* the new name; only for HM_DISK_RENAME */
    uint64_t offset;
    uint64_t size;
    struct hm_bytes bytes; /* not owned; the producing call documents the lifetime */
};

/* Reader for the files found at startup. */
struct hm_disk_source {
    void *context;
    /* Reads the first `size` bytes of a file and syncs them to disk. On failure, writes a
     * message to `error`. */
    enum hm_status (*read)(void *context, const char *file, uint8_t *into, size_t size,
                           struct hm_buf *error);
};

/* A file found at startup. */
struct hm_disk_file {
    char name[HM_DISK_FILE_BYTES_MAX];
    struct hm_bytes content; /* only the size is set if `source` is set */
    /* Reads the content on demand. NULL if the content is already in `content`. */
    const struct hm_disk_source *source;
};
