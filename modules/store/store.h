/* What the parts of role store share: its datasets, each with its replica if this node has one, and
 * jobs for the two threads that have the files open. All of this belongs to the node's thread, but
 * for struct hm_store_files. */
#pragma once

#include "core/wire/role_ask.h"
#include "modules/store/replica.h"
#include "modules/store/worker.h"

#define HM_STORE_PASSED 16384u /* writes of others that are remembered */

/* The files of a replica. They stay in memory when they are closed, as jobs may know them. */
struct hm_store_files {
    struct hm_store_files *next;
    struct hm_store_replica replica; /* of the writer's thread */
    pthread_mutex_t lock;            /* protects the following two */
    struct hm_store_file reads;      /* of the reader's thread, which opens it */
    bool is_closed;                  /* `reads` must not be opened any more */
    bool is_open;                    /* `replica` is */
    bool is_full;                    /* the disk is: there is room for deletions alone */
    bool lacks_changes;              /* of others, in this round: there was no room for them */
    bool is_undone;                  /* changes of this round are: the replica was closed */
    uint64_t *room;                  /* in struct hm_store */
    bool is_finished;                /* in this round of the writer */
    char path[];
};

/* Another replica, as this node sees it. */
struct hm_store_peer {
    bool is_away;         /* it did not answer: it gets no pushes until it does */
    hm_ms clock_at;       /* when its clock was heard, */
    hm_ms clock_ahead;    /* and how far it is ahead of this node's, at least */
    uint32_t response_us; /* moving average */
    uint32_t errors;      /* the same, of questions without an answer, in millionths */
    uint64_t answered_ms; /* Unix time of its latest answer, also while it copies another one */
    uint64_t whole_ms;    /* Unix time when this replica last had all that the other one has */
    uint64_t answered;    /* time of the latest push that it has answered */
    uint64_t saved;       /* the same, of those that it has on disk */
};

struct hm_store_dataset {
    struct hm_store_dataset *next;
    struct hm_name name;
    uint64_t index;       /* of its record */
    uint64_t followed_ms; /* Unix time at which that came */
    uint64_t returns_ms;  /* Unix time before which this node does not add itself to the record */
    struct hm_arena arena;
    struct hm_message record;     /* in `arena` */
    size_t own;                   /* place of this node's replica in the record */
    struct hm_store_files *files; /* NULL: it has none */
    struct hm_store_vector has;   /* as of the last commit */
    uint64_t seen;                /* time of the latest write that clients here may know */
    bool is_ready;                /* the replica answers clients */
    enum hm_status status;        /* HM_OK, or why the replica cannot be used */
    bool is_refused;              /* by others, for its clock */
    bool is_elsewhere;            /* another replica has all that clients have written here */
    bool differs;                 /* another one has the same changes, and other rows */
    uint64_t writes;
    struct hm_store_peer peers[HM_STORE_REPLICAS_MAX]; /* in the order of the record */
    bool is_asking;               /* a question to another replica is under way */
    size_t asked;                 /* the one that was asked last */
    size_t answered_last;         /* the one that has answered a client's request last */
    uint64_t passed_ms;           /* Unix time of that, if the own replica was not ready */
    bool is_healing;              /* a replica is back that did not answer: others may be, too */
    uint64_t opened_ms;           /* Unix time at which the files were opened */
    hm_ms behind_until;           /* a commit has failed: it may lack what others have */
    uint64_t last_end_ms;         /* as hm_store_replica_last_end */
    struct hm_store_job *missed;  /* pushes that came before earlier ones */
    struct hm_store_job *waiting; /* for a change */
    struct hm_store_job *until_ready; /* requests that wait until a replica is ready */
    struct hm_store_job *saving;      /* writes that others do not have on disk yet */
};

struct hm_store_job {
    struct hm_store_job *next; /* in the worker's list, or in one of the node's thread */
    void (*run)(struct hm_store_job *job); /* in the worker's thread; NULL: nothing */
    /* In the node's thread, after the round. It frees the job. `ctx` is NULL when the node has
     * ended. */
    void (*done)(struct hm_module_ctx *ctx, struct hm_store_job *job);
    struct hm_store_dataset *dataset;
    struct hm_store_files *files;
    uint64_t token; /* who waits for the answer; 0: nobody */
    uint32_t number;
    struct hm_buf body;        /* a message */
    struct hm_message message; /* the same, read by hm_store_read_body; its lists are in `arena` */
    struct hm_arena arena;
    struct hm_buf answer; /* for the asker, or for another replica */
    struct hm_buf why;
    enum hm_status status;
    hm_ms until;
    bool is_of_host; /* a plain host has asked for it: see worker.h */
    /* A question to another node or a write of a record, which is under way. */
    uint64_t call;
    hm_ms called_at; /* before that: when the request of a client came */
    void (*answered)(struct hm_module_ctx *ctx, struct hm_store_job *job,
                     const struct hm_reply *reply);
    size_t peer;
    uint64_t list;              /* as in struct hm_store_replica */
    struct hm_store_vector has; /* a copy */
    /* Of a write, and of the push with it. */
    uint64_t time;
    uint8_t wanted; /* copies */
    /* Of a request that is passed on. */
    uint32_t tries;   /* replicas that were asked or skipped */
    bool may_be_made; /* a replica has got it that did not answer */
    bool asks_clock;  /* it was sent without a time at which it ends */
    hm_ms ends_at;    /* until then the replica that was asked last may make it; 0: it does not */
    /* Of a pull. */
    bool asks_again;
    bool was_refused; /* as in struct hm_store_dataset */
    /* Of a commit. */
    bool differs;
    bool is_elsewhere;
    bool has_failed;
    /* Of a look for ended rows. */
    uint64_t last_end_ms;
    /* Of a read, in `arena`: what the replica needs to have, and what the reader has. */
    struct hm_store_vector needs;
    struct hm_store_vector since;
    uint64_t since_ms; /* Unix time at which the question came */
};

struct hm_store {
    const char *directory;
    struct hm_worker writer;
    uint64_t room; /* of the writer's thread: what this round may still take of the disk; 0: ask */
    struct hm_worker reader;
    struct hm_worker slow;                   /* reads that have taken too long for it */
    struct hm_worker queries;                /* by SQL */
    struct hm_store_dataset *datasets;       /* as they were heard of */
    struct hm_store_files *files;            /* all, also closed ones */
    struct hm_store_job *called;             /* jobs that wait for an answer */
    struct hm_store_job *until_newer_record; /* commands that wait for one */
    uint64_t passed[HM_STORE_PASSED];        /* hashes of writes that were passed on to this node */
};

/* ---- store_role.c ---- */

struct hm_store_job *hm_store_job_new(struct hm_store_dataset *dataset,
                                      void (*run)(struct hm_store_job *),
                                      void (*done)(struct hm_module_ctx *, struct hm_store_job *));
/* The job of a question, with its body. */
struct hm_store_job *hm_store_job_of(const struct hm_question *question);
/* Decodes the body. False: it is malformed, and so is the status of the job. */
bool hm_store_read_body(struct hm_store_job *job, enum hm_message_kind kind);
void hm_store_job_free(struct hm_store_job *job);
/* For the writer's thread. */
void hm_store_add_job(struct hm_module_ctx *ctx, struct hm_store_job *job);
/* Answers the request of a job, by its status, `why` and `answer`, and frees it. */
void hm_store_end(struct hm_module_ctx *ctx, struct hm_store_job *job);
/* Asks the node of a replica, number `peer` of the job; `answered` is called in any case, perhaps
 * at once. */
void hm_store_call(struct hm_module_ctx *ctx, struct hm_store_job *job, uint32_t number,
                   struct hm_bytes body, uint32_t timeout_ms,
                   void (*answered)(struct hm_module_ctx *, struct hm_store_job *,
                                    const struct hm_reply *));

/* ---- exchange.c: between replicas ---- */

/* Takes room on the disk for changes that are about to be made, as much as they may need; it is
 * given back after the commit. The last MiB are for deletions, and for changes of others. False:
 * there is none. */
bool hm_store_take_room(struct hm_store_files *files, uint32_t rows, size_t bytes, bool is_urgent);
/* Given to the writer's thread. */
void hm_store_finish(struct hm_worker *worker, struct hm_store_job *jobs);
/* Once a second. */
void hm_store_exchange(struct hm_module_ctx *ctx, struct hm_store_dataset *dataset);
void hm_store_on_push(struct hm_module_ctx *ctx, const struct hm_question *question);
void hm_store_on_pull(struct hm_module_ctx *ctx, const struct hm_question *question);
/* Asks another replica for what this one lacks, unless a question is under way. */
void hm_store_pull(struct hm_module_ctx *ctx, struct hm_store_dataset *dataset, size_t peer);

/* In the node's thread, when a write of a client is durable here: answers it as soon as enough
 * others have it. */
void hm_store_saved(struct hm_module_ctx *ctx, struct hm_store_job *job);
/* Answers writes that enough others have, or that have waited long enough. */
void hm_store_look_after_writes(struct hm_module_ctx *ctx, struct hm_store_dataset *dataset);

/* ---- requests.c: of clients ---- */

void hm_store_on_write(struct hm_module_ctx *ctx, const struct hm_question *question);
void hm_store_on_read(struct hm_module_ctx *ctx, const struct hm_question *question);
/* Notes what clients of this node may have seen. */
void hm_store_see(struct hm_store_dataset *dataset, const struct hm_store_vector *has);
/* Asks the replicas of other nodes, one after the other: first the one that has answered last, as
 * another one may lack for a moment what that one has told. */
void hm_store_pass_on(struct hm_module_ctx *ctx, struct hm_store_job *job);
/* A commit may have brought what requests wait for; and some have waited long enough. */
void hm_store_look_after_waiting(struct hm_module_ctx *ctx, struct hm_store_dataset *dataset);

/* ---- datasets_and_their_nodes.c: which there are, and who has them ---- */

/* The place of a node's replica; replicas_count: it has none. */
size_t hm_store_place_of(const struct hm_dataset *dataset, const struct hm_id *node);
/* Is this node a member without role store? Its replicas stay in the records for a week, and what
 * it says of them does not count. */
bool hm_store_has_given_up(const struct hm_module_ctx *ctx, const struct hm_id *node);
/* Finds a dataset for a request. NULL: there is none (it may have been dropped), and the job has
 * the refusal. */
struct hm_store_dataset *hm_store_look_up(const struct hm_store *store, const struct hm_name *name,
                                          struct hm_store_job *job);
/* Closes the files of this node's replica, if it has one. */
void hm_store_close(struct hm_module_ctx *ctx, struct hm_store_dataset *dataset);
/* Follows the records. `is_anew`: a bootstrap has replaced all of them. */
void hm_store_follow_records(struct hm_module_ctx *ctx, bool is_anew);
void hm_store_on_manage(struct hm_module_ctx *ctx, const struct hm_question *question);
/* Does what a store_manage asks, or has another replica judge it. */
void hm_store_manage(struct hm_module_ctx *ctx, struct hm_store_job *job);
/* Tries commands again that another change has come before. */
void hm_store_manage_again(struct hm_module_ctx *ctx);
/* Replaces replicas that are gone for long. */
void hm_store_mend(struct hm_module_ctx *ctx, struct hm_store_dataset *dataset);
/* True if this node waits to become a replica of the dataset again, and `file` is its old file. */
bool hm_store_waits_to_return(struct hm_module_ctx *ctx, const struct hm_store_dataset *dataset,
                              const char *file);
/* For how long this replica may have lacked a change that another one has, in milliseconds. */
uint64_t hm_store_delay_ms(const struct hm_store_dataset *dataset);
/* True if no other machine that answers has the whole dataset. */
bool hm_store_is_only_here(const struct hm_module_ctx *ctx, const struct hm_store_dataset *dataset);
/* "ready", or why this node's replica is not. */
const char *hm_store_state(const struct hm_store_dataset *dataset);
void hm_store_tell_status(struct hm_module_ctx *ctx, struct hm_buf *out);
