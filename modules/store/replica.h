/* A replica of a dataset: takes the writes of clients, exchanges changes with the other replicas,
 * and forgets what all of them have forgotten. It is an engine: it has no clock, no thread and no
 * sockets, so the simulator runs it as it is. Its rows are in the file
 * (modules/store/sqlite_file.h).
 *
 * All changes of one round of inputs are one transaction: call hm_store_replica_push, then
 * hm_store_replica_commit, and send answers only after that. If the commit fails, nothing of the
 * round has happened here, though others may have taken the push; this replica gets that from them.
 *
 * Times in milliseconds are Unix time, from a clock that may be wrong. */
#pragma once

#include "modules/store/limits.h"
#include "modules/store/sqlite_file.h"
#include "modules/store/version_vector.h"

/* Deletions, and writers that have ended, are remembered for so long at least. */
#define HM_STORE_FORGET_MS 600000u
/* What a replica alone had when it took a fresh copy of another one is in the file PATH.aside. */
#define HM_STORE_ASIDE "aside"
/* All rows that it had before its last fresh copy are in the file PATH.before. */
#define HM_STORE_BEFORE "before"

/* Another replica, as it was when it last told of itself. */
struct hm_store_replica_other {
    uint8_t number;
    uint64_t heard_ms;          /* 0: not since the list has changed */
    uint64_t told;              /* its latest time, also if it was refused */
    bool differs;               /* both had the same changes, and not the same rows */
    struct hm_store_vector has; /* valid if heard */
};

struct hm_store_replica {
    struct hm_store_file file;
    char *path;
    uint64_t dataset;
    uint64_t list; /* index of the record that lists the replicas */
    uint8_t number;
    uint32_t added;  /* as in the record */
    bool is_damaged; /* the file is, so that it has to be closed and made anew */
    bool must_copy;  /* it has to copy another replica, and answers nothing before that */
    struct hm_store_vector has;
    /* An answer in several messages, from its first one on: what this replica has when the answer
     * is complete, and where the next message begins. next_time 0: none is under way. */
    struct hm_store_vector taken;
    uint64_t next_time;
    struct hm_buf next_key;
    uint32_t next_cell;
    bool is_asking; /* false: an answer that comes is from before this replica began anew */
    uint64_t last;  /* the highest time that was seen */
    struct hm_store_replica_other others[HM_STORE_REPLICAS_MAX];
    size_t other_count;
    /* The transaction; its rows are in `arena`. */
    bool is_open;
    struct hm_arena arena;
    struct hm_store_row *pushed;
    size_t pushed_count;
    uint64_t pushed_after;
};

/* Opens the file, or makes it, for a dataset and a replica as its record has them. Each start is a
 * new writer. Errors as for hm_store_file_open. */
HM_MUST_USE enum hm_status hm_store_replica_open(struct hm_store_replica *replica, const char *path,
                                                 uint64_t dataset, uint8_t number, uint32_t added,
                                                 uint64_t now_ms);
void hm_store_replica_close(struct hm_store_replica *replica);
/* The replicas have changed: the record has this index now. What the others told before does not
 * count any more. */
void hm_store_replica_set_list(struct hm_store_replica *replica, uint64_t list,
                               const struct hm_dataset *dataset, uint64_t now_ms);

/* Makes the changes of a client, all or none; they are no appends any more. HM_BAD_ARGUMENT and
 * HM_TOO_LARGE come with a reason. */
HM_MUST_USE enum hm_status hm_store_replica_write(struct hm_store_replica *replica, uint64_t now_ms,
                                                  const struct hm_store_write *write,
                                                  struct hm_buf *why);
/* Appends the message store_push with the changes of clients since the last commit, and returns its
 * time. 0: there are none. */
uint64_t hm_store_replica_push(struct hm_store_replica *replica, struct hm_buf *out);
/* Makes all changes durable. After a failure they are undone. */
HM_MUST_USE enum hm_status hm_store_replica_commit(struct hm_store_replica *replica,
                                                   uint64_t now_ms);

/* Takes the push of another replica. HM_CONFLICT: this one lacks earlier changes, and has to ask
 * for them. HM_STALE_EPOCH: the two have different lists. HM_STALE: the other one's clock is too
 * far ahead. */
HM_MUST_USE enum hm_status hm_store_replica_take_push(struct hm_store_replica *replica,
                                                      uint64_t now_ms,
                                                      const struct hm_store_push *push);
/* Appends a question for another replica, a message store_pull. */
void hm_store_replica_ask(struct hm_store_replica *replica, uint64_t now_ms, struct hm_buf *out);
/* Appends the answer to such a question, a message store_pulled. Errors as for
 * hm_store_replica_take_push. */
HM_MUST_USE enum hm_status hm_store_replica_answer(struct hm_store_replica *replica,
                                                   uint64_t now_ms,
                                                   const struct hm_store_pull *pull,
                                                   struct hm_buf *out);
/* Takes the answer to a question that was asked with this list of replicas. True: ask the same
 * replica again at once, as there is more, or the answer is for the time before a change. */
bool hm_store_replica_take(struct hm_store_replica *replica, uint64_t list, uint64_t now_ms,
                           const struct hm_store_pulled *pulled);
/* No answer came, or it does not count any more: the next question begins anew. */
void hm_store_replica_unanswered(struct hm_store_replica *replica);
/* When a row last ended, as Unix milliseconds, of those that are not deleted yet: while a replica
 * is away it may have prolonged them. 0: there are none. */
uint64_t hm_store_replica_last_end(struct hm_store_replica *replica, uint64_t now_ms);
/* Another replica has answered HM_STALE: the times of this one are ahead of its clock. If they are
 * ahead of the own clock, too, that was wrong and is right again. Then a fresh copy is taken. */
void hm_store_replica_refused(struct hm_store_replica *replica, uint64_t now_ms);
/* Once a second: learns what all replicas have, forgets deletions, deletes rows that have ended. */
void hm_store_replica_tick(struct hm_store_replica *replica, uint64_t now_ms);
