/* Shared state of the store role: datasets, local replicas, and jobs for the worker threads that
 * access the files. Everything except struct hm_store_files belongs to the node's thread. */
#pragma once

#include "modules/roles/store/messages.h"
#include "modules/roles/store/replica.h"
#include "modules/roles/store/worker.h"
#include "modules/roles/store/write_order.h"
#include <hivemind/ordered_request.h>

#define HM_STORE_FORWARDED_MAX                                        \
    16384u /* number of forwarded writes remembered for deduplication \
            */

/* The files of a replica. The struct outlives the open files, because jobs may still refer to
 * it. */
struct hm_store_files {
    struct hm_store_files *next;
    struct hm_store_replica replica; /* owned by the writer thread */
    pthread_mutex_t lock;            /* protects the next two fields */
    struct hm_store_file reads;      /* opened and used by the reader thread */
    bool is_closed;                  /* `reads` must not be opened any more */
    bool is_open;                    /* `replica` is open */
    bool is_full;                    /* the disk has space only for deletions */
    /* Changes from a peer were dropped in this batch, because the disk is full. */
    bool lacks_changes;
    bool is_undone;       /* this batch was rolled back, because the file was closed */
    uint64_t *free_bytes; /* points to hm_store.free_bytes */
    bool is_finished;     /* the files were already committed in this batch */
    char path[];
};

/* This node's view of another replica. */
struct hm_store_peer {
    bool is_offline;       /* the peer is unresponsive, and gets no pushes until it responds */
    hm_ms clock_at;        /* when the peer's clock was last sampled */
    hm_ms clock_ahead;     /* lower bound of the peer's clock offset from the local clock */
    uint32_t response_us;  /* moving average of the response time */
    uint32_t errors;       /* moving average of the failure rate, in millionths */
    uint64_t answered_ms;  /* Unix time of the peer's last response, even during a resync */
    uint64_t caught_up_ms; /* Unix time when the local replica last had all of the peer's changes */
    uint64_t answered;     /* timestamp of the latest push that the peer responded to */
    uint64_t saved;        /* timestamp of the latest push that the peer made durable */
    hm_ms pulled_at;       /* the local replica has all changes that the peer had at this time */
    uint64_t receipt_time; /* timestamp in the peer's last store_receipt; 0: none */
    hm_ms receipt_at;      /* when that receipt arrived */
};

struct hm_store_dataset {
    struct hm_store_dataset *next;
    struct hm_name name;
    uint64_t index;       /* log index of the record */
    uint64_t followed_ms; /* Unix time at which the record was applied */
    uint64_t returns_ms;  /* Unix time before which this node does not add itself to the record */
    struct hm_arena arena;
    struct hm_store_message record; /* the dataset's record, decoded into `arena` */
    size_t own;                     /* index of the local replica in the record */
    struct hm_store_files *files; /* files of the local replica; NULL if this node has no replica */
    struct hm_store_vector vector; /* version vector of the local replica at its last commit */
    uint64_t seen_time;    /* timestamp of the latest write that local clients may have seen */
    bool is_ready;         /* the replica serves clients */
    enum hm_status status; /* HM_OK, or why the replica cannot be used */
    bool is_refused;       /* peers reject the local replica because of clock skew */
    bool is_elsewhere;     /* a peer has all writes that local clients made */
    bool differs;          /* a peer has the same changes but different rows */
    int backup_error; /* the errno value that blocks a resync, or 0; see struct hm_store_replica */
    uint64_t writes;
    struct hm_store_peer peers[HM_STORE_REPLICAS_MAX]; /* in the order of the record */
    bool is_pulling;                                   /* a pull is in flight */
    size_t requested;                                  /* index of the peer of the last pull */
    size_t answered_last; /* index of the peer that last served a forwarded request */
    /* Unix time at which a peer last served a forwarded request while the local replica was not
     * ready. */
    uint64_t passed_ms;
    bool is_healing;      /* a peer is back online, so pull from the next peer without delay */
    uint64_t opened_ms;   /* Unix time at which the files were opened */
    hm_ms behind_until;   /* the replica lacks changes, and serves no clients before this time */
    uint64_t last_end_ms; /* result of hm_store_replica_last_end */
    struct hm_store_job *missed;      /* pushes that arrived out of order */
    struct hm_store_job *waiting;     /* reads that wait for a change */
    struct hm_store_job *until_ready; /* requests that wait until a replica is ready */
    struct hm_store_job *saving;      /* writes that wait for acknowledgments */
    struct hm_write_history history;  /* writes that were acknowledged to local clients */
};

struct hm_store_job {
    struct hm_store_job *next;             /* link in a worker queue or a wait list */
    void (*run)(struct hm_store_job *job); /* runs in the worker thread; may be NULL */
    /* Runs in the node's thread after the batch, and frees the job. If the node has stopped, the
     * job is freed without this call. */
    void (*done)(struct hm_module_ctx *ctx, struct hm_store_job *job);
    struct hm_store_dataset *dataset;
    struct hm_store_files *files;
    uint64_t token;     /* the request to reply to; 0: none */
    struct hm_id from;  /* the requesting node; zero for a client of this node */
    bool is_forwarded;  /* `from` forwarded the request, so this node must not forward it again */
    hm_ms deadline_ms;  /* deadline of a forwarded write; see store_forward */
    struct hm_buf body; /* an encoded message */
    struct hm_store_message message; /* `body`, decoded into `arena` by hm_store_read_body */
    struct hm_arena arena;
    struct hm_buf answer; /* the response body */
    struct hm_buf why;
    enum hm_status status;
    hm_ms until;
    bool needs_client; /* the worker skips the job if its client has left */
    bool is_of_host;   /* requested by a host-only node; see worker.h */
    /* The number of the in-flight peer request or record write. */
    uint64_t call;
    /* When the request to a peer was sent; initially when the client's request arrived. */
    hm_ms called_at;
    void (*answered)(struct hm_module_ctx *ctx, struct hm_store_job *job,
                     const struct hm_reply *reply);
    size_t peer;
    uint64_t list;                 /* log index of the record that lists the replicas */
    struct hm_store_vector vector; /* a copy of a version vector, owned by the job */
    /* For a write and its push. */
    uint64_t time;
    uint8_t wanted; /* number of required acknowledgments */
    /* For the order of a write. The job owns both vectors of bases. */
    struct hm_store_order order;
    struct hm_store_receipt receipt; /* the result of the latest attempt */
    hm_ms preceded_at;    /* when the latest write that this write must follow was complete */
    bool is_synchronized; /* see hm_store_replica_prepare_write */
    bool wants_receipt;   /* the request is a store_ordered_write */
    bool is_out_of_order; /* a replica could not meet the conditions */
    /* For a write from a node without the role. */
    bool is_remote;
    struct hm_ordered_request remote; /* without its body; the marks are in `remote_arena` */
    struct hm_arena remote_arena;
    /* For a forwarded request. */
    bool skipped_local;  /* the local replica could not serve the request yet */
    bool is_delayed;     /* a read was refused or has timed out, possibly behind slow queries */
    uint32_t repeats;    /* number of times that the request was repeated to the current replica */
    uint32_t tries;      /* number of replicas tried or skipped */
    bool may_be_applied; /* an unresponsive replica may have applied the write */
    bool samples_clock;  /* the request was sent without a deadline, to sample the peer's clock */
    /* The last peer tried may apply the write until this time; 0: it cannot apply the write. */
    hm_ms ends_at;
    /* For a pull. */
    bool pulls_again;
    bool was_refused; /* see hm_store_dataset.is_refused */
    /* For a commit. */
    bool differs;
    bool is_elsewhere;
    bool has_failed;
    int backup_error;
    /* For an expiry check. */
    uint64_t last_end_ms;
    /* For a read, in `arena`: the version that the replica must have, and the client's version. */
    struct hm_store_vector needs;
    struct hm_store_vector since;
    uint64_t since_ms; /* Unix time at which the request arrived */
};

struct hm_store {
    const char *directory;
    struct hm_worker writer;
    uint64_t free_bytes; /* writer thread: disk bytes left for this batch; 0: not measured */
    struct hm_worker reader;
    struct hm_worker slow;                   /* runs reads that are too slow for `reader` */
    struct hm_worker queries;                /* runs SQL queries */
    struct hm_store_dataset *datasets;       /* all known datasets */
    struct hm_store_files *files;            /* files of all replicas, including closed files */
    struct hm_store_job *called;             /* jobs that wait for a response */
    struct hm_store_job *until_newer_record; /* commands to retry after a conflict */
    uint64_t forwarded_hashes[HM_STORE_FORWARDED_MAX]; /* hashes of forwarded writes received */
};

/* ---- store_role.c ---- */

struct hm_store_job *hm_store_job_new(struct hm_store_dataset *dataset,
                                      void (*run)(struct hm_store_job *),
                                      void (*done)(struct hm_module_ctx *, struct hm_store_job *));
/* Decodes the job's body and sets its status. Returns false if the body is malformed. */
bool hm_store_read_body(struct hm_store_job *job, enum hm_store_kind kind);
void hm_store_job_free(struct hm_store_job *job);
/* Queues a job on the writer thread. */
void hm_store_add_job(struct hm_module_ctx *ctx, struct hm_store_job *job);
/* Replies to the job's request with its status, `why` and `answer`, and frees the job. */
void hm_store_end_job(struct hm_module_ctx *ctx, struct hm_store_job *job);
/* Sends a request to the replica with index `job->peer`. `answered` is always called, possibly
 * before this function returns. */
void hm_store_call(struct hm_module_ctx *ctx, struct hm_store_job *job, uint32_t number,
                   struct hm_bytes body, uint32_t timeout_ms,
                   void (*answered)(struct hm_module_ctx *, struct hm_store_job *,
                                    const struct hm_reply *));

/* ---- replication.c: replication ---- */

/* Reserves worst-case disk space for pending changes, until the commit. The last few MiB are
 * available only if `is_urgent` is set (deletions and replicated changes). Returns false if
 * there is not enough space. */
bool hm_store_reserve_space(struct hm_store_files *files, uint32_t rows, size_t bytes,
                            bool is_urgent);
/* Pushes and commits a batch of jobs. This is the writer thread's `finish` callback. */
void hm_store_finish(struct hm_worker *worker, struct hm_store_job *jobs);
/* Runs maintenance and pulls from the next peer. Call once a second. */
void hm_store_exchange(struct hm_module_ctx *ctx, struct hm_store_dataset *dataset);
void hm_store_on_push(struct hm_module_ctx *ctx, struct hm_store_job *job);
void hm_store_on_pull(struct hm_module_ctx *ctx, struct hm_store_job *job);
/* Pulls missing changes from a peer, unless a pull is already in flight. */
void hm_store_pull(struct hm_module_ctx *ctx, struct hm_store_dataset *dataset, size_t peer);

/* Called in the node's thread when a client write is durable locally. Replies once enough peers
 * have acknowledged it. */
void hm_store_saved(struct hm_module_ctx *ctx, struct hm_store_job *job);
/* Replies to writes that have enough acknowledgments or have timed out. */
void hm_store_finish_writes(struct hm_module_ctx *ctx, struct hm_store_dataset *dataset);

/* ---- requests.c: client requests ---- */

void hm_store_on_write(struct hm_module_ctx *ctx, struct hm_store_job *job);
void hm_store_on_read(struct hm_module_ctx *ctx, struct hm_store_job *job);
/* Records the latest write that this node's clients may have seen. */
void hm_store_observe(struct hm_store_dataset *dataset, const struct hm_store_vector *has);
/* Orders the retries of a write, and later writes, after a failed attempt that may have been
 * applied with a timestamp up to `time`. That attempt could otherwise undo the later writes. */
void hm_store_supersede_attempt(struct hm_module_ctx *ctx, struct hm_store_job *job, uint64_t time);
/* Forwards a request to the other replicas in turn. Starts with the replica that responded last,
 * because the others may briefly lack changes that it has returned. A request that has skipped
 * the local replica returns to that replica as soon as the replica can serve the request. */
void hm_store_forward_job(struct hm_module_ctx *ctx, struct hm_store_job *job);
/* Resumes waiting requests whose changes have arrived or that have timed out. */
void hm_store_resume_waiting(struct hm_module_ctx *ctx, struct hm_store_dataset *dataset);

/* ---- remote_writes.c: writes from nodes without the role ---- */

/* Handles HM_STORE_REMOTE_WRITE, and takes ownership of the job. */
void hm_store_on_remote_write(struct hm_module_ctx *ctx, struct hm_store_job *job);
/* Sets the conditions of a decoded write from the sender's marks. `now` is monotonic. */
void hm_store_require_marks(struct hm_store_job *job, hm_ms now);
/* Wraps the job's response in an ordered_reply. */
void hm_store_wrap_remote_reply(struct hm_module_ctx *ctx, struct hm_store_job *job);

/* ---- replica_placement.c: datasets and replica placement ---- */

/* Returns the index of a node's replica, or `replicas_count` if it has none. */
size_t hm_store_replica_index(const struct hm_dataset *dataset, const struct hm_id *node);
/* Returns true if the node is a member without the store role. Its replicas stay in the records
 * for a week, and its messages about them are ignored. */
bool hm_store_has_dropped_role(const struct hm_module_ctx *ctx, const struct hm_id *node);
/* Finds the dataset for a request. If it does not exist or was dropped, sets the job's error and
 * returns NULL. */
struct hm_store_dataset *hm_store_look_up(const struct hm_store *store, const struct hm_name *name,
                                          struct hm_store_job *job);
/* Closes the files of this node's replica, if it has one. */
void hm_store_close(struct hm_module_ctx *ctx, struct hm_store_dataset *dataset);
/* Applies the record of the dataset named `key`, if the record exists and has changed. */
void hm_store_follow_record(struct hm_module_ctx *ctx, struct hm_bytes key);
/* Applies the changed dataset records after an initial sync has replaced all records. */
void hm_store_follow_all_records(struct hm_module_ctx *ctx);
void hm_store_on_manage(struct hm_module_ctx *ctx, struct hm_store_job *job);
/* Executes a store_manage request, or forwards it to a replica that can decide on it. */
void hm_store_manage(struct hm_module_ctx *ctx, struct hm_store_job *job);
/* Retries commands that failed with a write conflict. */
void hm_store_retry_commands(struct hm_module_ctx *ctx);
/* Replaces replicas that have been offline for a long time. */
void hm_store_repair(struct hm_module_ctx *ctx, struct hm_store_dataset *dataset);
/* Returns true if `file` belongs to the dataset: this node uses the file, or may reclaim it. */
bool hm_store_is_file_of(const struct hm_store *store, const struct hm_store_dataset *dataset,
                         const char *file);
/* Returns the replication lag in milliseconds: how long this replica may have lacked a peer's
 * change. */
uint64_t hm_store_delay_ms(const struct hm_store_dataset *dataset);
/* Returns true if no other reachable node has a fully synchronized replica. */
bool hm_store_is_sole_replica(const struct hm_module_ctx *ctx,
                              const struct hm_store_dataset *dataset);
/* Returns "ready", or the reason why the local replica is not ready. */
const char *hm_store_state(const struct hm_store_dataset *dataset);
void hm_store_report_status(struct hm_module_ctx *ctx, struct hm_buf *out);
