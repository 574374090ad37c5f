/* The private state of the subsystem `disk_queue`. */
#pragma once

#include "core/node/runtime/data_directory.h"

struct hm_file_write {
    struct hm_disk_op op;
    struct hm_buf content;
    uint64_t order; /* sequence number; unchanged when a queued write gets new content */
};

/* The queue of disk writes. One batch is in flight at a time: first the small files in order,
 * then the journal. Large journal snapshots and large cache files ("copies") are written
 * concurrently, and do not delay the queue. */
struct hm_disk_queue {
    struct hm_file_write *files;
    size_t count;
    uint64_t order_last; /* sequence number of the last file write */
    uint64_t number_last;
    uint64_t number;     /* number of the batch in flight */
    bool busy;           /* a batch is in flight */
    bool journal_is_out; /* that batch belongs to the journal; otherwise it is files[0] */
    hm_ms retry_at;      /* when to retry a failed write; HM_NEVER: no write has failed */
    hm_ms check_at;      /* when to check again whether the batch is still in flight */
    hm_ms waited_ms;     /* how long the batch has been in flight, without pauses of the process */
    /* Number of the concurrent snapshot batch in flight; 0: none. */
    uint64_t side;
    bool side_failed;    /* the last snapshot batch failed */
    hm_ms side_retry_at; /* when to retry the snapshot batch; HM_NEVER: it has not failed */
    uint64_t copy;       /* number of the concurrent cache file write in flight; 0: none */
    struct hm_file_write copy_write;
    bool copy_failed; /* the last cache file write failed */
};
