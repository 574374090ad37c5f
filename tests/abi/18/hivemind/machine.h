/* The state machine of a replicated log, for roles that store data on several nodes. */
#ifndef HIVEMIND_MACHINE_H
#define HIVEMIND_MACHINE_H

#include <hivemind/types.h>

#ifdef __cplusplus
extern "C" {
#endif

struct hm_sessions;

/* A committed request. The entry and everything it points to are valid only during the call. */
struct hm_log_entry {
    uint64_t index;          /* number of the entry in its log: 1, 2, 3, .. */
    uint64_t time_ms;        /* log time: Unix milliseconds; never decreases */
    struct hm_id session;    /* the writer's session, or none */
    uint64_t seq;            /* number of the request in the session; 0: not deduplicated */
    struct hm_bytes request; /* not interpreted by the log */
    /* The sessions of the log's writers. A machine may open and close sessions. */
    struct hm_sessions *sessions;
    bool was_rejected; /* for a duplicate request: the original was rejected */
};

/* The result of a request. */
struct hm_outcome {
    enum hm_status status;
    uint64_t index; /* returned to the writer; defaults to the entry's index */
    size_t events;  /* number of events that the machine has emitted */
    /* The reply data. Owned by the machine, and valid until the next call to the machine. */
    struct hm_bytes data;
    char reason[256];
};

/* A state machine. It must be deterministic: the same entries must produce the same outcomes and
 * the same snapshot on every participant. Unused functions are NULL. */
struct hm_machine {
    /* Disables the expiry of sessions after an idle hour. For core machines that close sessions
     * explicitly. */
    bool ends_sessions;
    /* Applies a new request. `out` is initialized to HM_OK and the entry's index. */
    void (*apply)(void *context, const struct hm_log_entry *entry, struct hm_outcome *out);
    /* Handles a duplicate of an applied request. `out` is initialized to the part of the result
     * that the log has retained; the machine may fill in the rest. */
    void (*repeat)(void *context, const struct hm_log_entry *entry, struct hm_outcome *out);
    /* Decides whether a session may write. Return HM_OK to apply each seq once, HM_NOT_FOUND to
     * apply the request without a session or deduplication, or any other status to reject it. If
     * NULL, a new session is accepted if its id is a recent version 7 UUID, so that an expired
     * session cannot be reopened. */
    enum hm_status (*admit)(void *context, const struct hm_log_entry *entry);
    /* Answers a read-only query from the current state. `out` is initialized to HM_OK and the
     * index of the last entry. */
    void (*query)(void *context, struct hm_bytes query, struct hm_outcome *out);
    /* Appends the serialized state to `out`. */
    void (*snapshot)(void *context, struct hm_buf *out);
    /* Replaces the state with a snapshot. On HM_BAD_BYTES, the state must be unchanged. */
    enum hm_status (*install)(void *context, struct hm_bytes state);
    /* Produce the output of `snapshot` incrementally, so that a large state does not block the
     * process. Set both or neither. `snapshot_begin` freezes a view of the state, while further
     * entries are applied. `snapshot_more` appends about 16 KiB of that view; after the last
     * chunk, it releases the view and returns false. `snapshot` may be called in between. A
     * successful `install` or another `snapshot_begin` aborts an unfinished snapshot. */
    void (*snapshot_begin)(void *context, struct hm_buf *out);
    bool (*snapshot_more)(void *context, struct hm_buf *out);
};

#ifdef __cplusplus
}
#endif

#endif
