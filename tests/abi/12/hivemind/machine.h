/* The state machine of a replicated log, for roles that store data on several nodes. */
#ifndef HIVEMIND_MACHINE_H
#define HIVEMIND_MACHINE_H

#include <hivemind/types.h>

#ifdef __cplusplus
extern "C" {
#endif

struct hm_sessions;

/* A committed request, as the machine gets it. Valid during the call, with all that it points
 * to. */
struct hm_log_entry {
    uint64_t index;          /* number of the entry in its log: 1, 2, 3, .. */
    uint64_t time_ms;        /* log time: Unix milliseconds, never going back */
    struct hm_id session;    /* session of the writer; none: it has none */
    uint64_t seq;            /* number of the request in the session; 0: not deduplicated */
    struct hm_bytes request; /* not interpreted by the log */
    /* Sessions of the log's writers; a machine may begin and end some. */
    struct hm_sessions *sessions;
    bool refused; /* for a repeated request: it was refused */
};

/* The result of a request. */
struct hm_outcome {
    enum hm_status status;
    uint64_t index; /* told to the writer: the entry's index, unless the machine sets another */
    size_t events;  /* number of events that the machine has emitted */
    /* Data of the answer, in the machine's memory; valid until its next call. */
    struct hm_bytes data;
    char reason[256];
};

/* A state machine. It must be deterministic: the same entries give the same outcomes and the same
 * snapshot on every participant. Functions that are not needed are NULL. */
struct hm_machine {
    /* For machines of the core, which end sessions themselves: they do not end after an idle
     * hour. */
    bool ends_sessions;
    /* Applies a new request. `out` begins with HM_OK and the entry's index. */
    void (*apply)(void *context, const struct hm_log_entry *entry, struct hm_outcome *out);
    /* Answers a request that was applied before. `out` begins with what the log remembers of the
     * result, which the machine may complete. */
    void (*repeat)(void *context, const struct hm_log_entry *entry, struct hm_outcome *out);
    /* May this session write? HM_OK: yes, and each seq is applied once. HM_NOT_FOUND: there is no
     * session, and the request is applied whenever it comes. Any other status refuses the request.
     * NULL: a new session is accepted if its id is a UUID of version 7 that was made lately, so
     * that none is accepted again after it was forgotten. */
    enum hm_status (*admit)(void *context, const struct hm_log_entry *entry);
    /* Answers a question from the present state, and changes nothing. `out` begins with HM_OK and
     * the index of the last entry. */
    void (*query)(void *context, struct hm_bytes question, struct hm_outcome *out);
    /* Appends the whole state. */
    void (*snapshot)(void *context, struct hm_buf *out);
    /* Replaces the state by that of a snapshot. HM_BAD_BYTES: the state is unchanged. */
    enum hm_status (*install)(void *context, struct hm_bytes state);
    /* Write the bytes of `snapshot` in pieces, for a state so large that writing it at once would
     * block the process. Set both or none. From `snapshot_begin` on the machine keeps the state of
     * that moment, while further entries are applied. `snapshot_more` appends some 16 KiB of it;
     * false: it was the last piece, and the kept state is dropped. `snapshot` may be called in
     * between. A successful `install` and another `snapshot_begin` drop an unfinished snapshot. */
    void (*snapshot_begin)(void *context, struct hm_buf *out);
    bool (*snapshot_more)(void *context, struct hm_buf *out);
};

#ifdef __cplusplus
}
#endif

#endif
