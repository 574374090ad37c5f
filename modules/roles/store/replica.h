/* A replica of a dataset. It applies client writes, exchanges changes with the other replicas,
 * and purges tombstones that all replicas have. It has no clock, threads or sockets, so the
 * simulator runs it unchanged. The rows are stored in SQLite (modules/roles/store/sqlite_file.h).
 *
 * All changes from one batch of inputs form one transaction: call hm_store_replica_push, then
 * hm_store_replica_commit, and only then send responses. If the commit fails, the batch has no
 * local effect. Peers may still have applied the push, and this replica then pulls it from them.
 *
 * Times in milliseconds are Unix time, from a clock that may be wrong. */
#pragma once

#include "modules/roles/store/limits.h"
#include "modules/roles/store/sqlite_file.h"
#include "modules/roles/store/version_vector.h"

/* Minimum retention time for tombstones and retired writers. */
#define HM_STORE_FORGET_MS 600000u
/* Changes that were not replicated before a full resync are saved in PATH.aside. */
#define HM_STORE_QUARANTINE "aside"
/* All rows from before the last full resync are saved in PATH.before. */
#define HM_STORE_BACKUP_SUFFIX "before"

/* The last reported state of another replica. */
struct hm_store_replica_peer {
    uint8_t number;
    uint64_t contact_ms; /* time of the last contact; 0: none since the replica list changed */
    uint64_t reported;   /* the peer's latest timestamp, even if it was rejected */
    uint64_t
        disputed_ms; /* when the peer last pushed a change that was wrongly listed as present */
    bool differs;    /* the peer has the same changes but different rows */
    struct hm_store_vector vector; /* the peer's version vector; valid if `contact_ms` is not 0 */
};

struct hm_store_replica {
    struct hm_store_file file;
    char *path;
    uint64_t dataset;
    uint64_t list; /* index of the record that lists the replicas */
    uint8_t number;
    /* Unix time at which the replica was added to the dataset; 0: an initial replica. */
    uint32_t added;
    bool is_damaged; /* the file is corrupt, and must be closed and recreated */
    bool must_copy;  /* needs a full resync before it can serve anything */
    /* While `must_copy` is set: the errno value with which saving PATH.aside last failed, which
     * blocks the resync; otherwise 0. */
    int backup_error;
    /* Set by the caller for an in-memory database, which has no directory for PATH.aside. */
    bool skips_backup;
    struct hm_store_vector vector;
    /* State of a multi-page pull: the version vector to merge on completion, taken from the
     * first page, and the position of the next page. `next_time` is 0 if no pull is in progress. */
    struct hm_store_vector pulled;
    uint64_t next_time;
    struct hm_buf next_key;
    uint32_t next_cell;
    bool is_pulling; /* a pull is in flight; if false, a pull response is stale and is ignored */
    uint64_t last;   /* the highest timestamp seen */
    uint64_t flushed_peer_time; /* the `peer_time` in the clock file; 0: none */
    struct hm_store_replica_peer peers[HM_STORE_REPLICAS_MAX];
    size_t peer_count;
    /* The current transaction. Its rows are in `arena`. */
    bool is_open;
    struct hm_arena arena;
    struct hm_store_row *pushed;
    size_t pushed_count;
    uint64_t pushed_after;
};

/* Opens or creates a replica's file. `dataset`, `number` and `added` come from the dataset
 * record. Each start creates a new writer. Returns the errors of hm_store_file_open. */
HM_MUST_USE enum hm_status hm_store_replica_open(struct hm_store_replica *replica, const char *path,
                                                 uint64_t dataset, uint8_t number, uint32_t added,
                                                 uint64_t now_ms);
void hm_store_replica_close(struct hm_store_replica *replica);
/* Applies a new replica list, whose record has the index `list`. Discards all peer state. */
void hm_store_replica_set_list(struct hm_store_replica *replica, uint64_t list,
                               const struct hm_dataset *dataset, uint64_t now_ms);

/* Applies a client's changes atomically. Appends must already be converted to puts. On
 * HM_BAD_ARGUMENT and HM_TOO_LARGE, `why` contains the reason. */
HM_MUST_USE enum hm_status hm_store_replica_write(struct hm_store_replica *replica, uint64_t now_ms,
                                                  const struct hm_store_write *write,
                                                  struct hm_buf *why);
/* Advances `replica->last`, so that a write at `now_ms` meets the conditions `order`. Returns
 * HM_CONFLICT if the write cannot follow the earlier writes, or HM_STALE if the clock has passed
 * `order->limit`. `is_synchronized` means that the replica has pulled from all peers since the
 * earlier writes, so that any write that it lacks is lost. Changes no row. */
HM_MUST_USE enum hm_status hm_store_replica_prepare_write(struct hm_store_replica *replica,
                                                          uint64_t now_ms,
                                                          const struct hm_store_order *order,
                                                          bool is_synchronized);
/* Adds the bases (write_order.h) of the rows that `write` has just changed to `bases`. */
void hm_store_replica_find_bases(struct hm_store_replica *replica,
                                 const struct hm_store_write *write, struct hm_store_vector *bases);
/* Appends a store_push message with the client changes since the last commit. Returns its
 * timestamp, or 0 if there are no changes. */
uint64_t hm_store_replica_push(struct hm_store_replica *replica, struct hm_buf *out);
/* Makes all changes durable. On failure, they are rolled back. */
HM_MUST_USE enum hm_status hm_store_replica_commit(struct hm_store_replica *replica,
                                                   uint64_t now_ms);

/* Applies a peer's push. HM_OK means that the changes are stored or superseded. Returns HM_CONFLICT
 * if earlier changes must be pulled first or the peer was rolled back, HM_STALE_EPOCH if the
 * replica lists differ, HM_STALE if the peer's clock is too far ahead, HM_TOO_LARGE if the version
 * vector is full, or HM_BAD_BYTES if invalid rows were skipped. */
HM_MUST_USE enum hm_status hm_store_replica_apply_push(struct hm_store_replica *replica,
                                                       uint64_t now_ms,
                                                       const struct hm_store_push *push);
/* Appends a store_pull request for a peer. */
void hm_store_replica_build_pull(struct hm_store_replica *replica, uint64_t now_ms,
                                 struct hm_buf *out);
/* Appends the store_pulled response to a pull. Returns HM_NOT_READY during a resync; the other
 * errors are as for hm_store_replica_apply_push. */
HM_MUST_USE enum hm_status hm_store_replica_answer(struct hm_store_replica *replica,
                                                   uint64_t now_ms,
                                                   const struct hm_store_pull *pull,
                                                   struct hm_buf *out);
/* Applies the response to a pull that was sent under the replica list `list`. Returns true if
 * the caller should pull from the same peer again immediately, because there is more data or the
 * response was stale. */
bool hm_store_replica_apply_pull(struct hm_store_replica *replica, uint64_t list, uint64_t now_ms,
                                 const struct hm_store_pulled *pulled);
/* Abandons the current pull, after a timeout or a stale response. The next pull starts over. */
void hm_store_replica_unanswered(struct hm_store_replica *replica);
/* Returns the latest expiry time (Unix milliseconds) among expired rows that are not deleted
 * yet, or 0. Such rows are retained while a replica is offline, because it may have extended
 * them. */
uint64_t hm_store_replica_last_end(struct hm_store_replica *replica, uint64_t now_ms);
/* Handles HM_STALE from a peer, which means that this replica's timestamps are ahead of the
 * peer's clock. If they are also ahead of the local clock, that clock has since been corrected,
 * and a full resync is scheduled. */
void hm_store_replica_refused(struct hm_store_replica *replica, uint64_t now_ms);
/* Call once a second. Advances the stable timestamp, purges tombstones and deletes expired rows. */
void hm_store_replica_tick(struct hm_store_replica *replica, uint64_t now_ms);
