/* Client-side sessions for replicated logs. Each request carries a session and a sequence number
 * (seq), so that the log applies it exactly once despite retries.
 *
 * A log that is open to any client (hm_list_machine) accepts a new session only if it was
 * created recently in log time. The client obtains the log time from the leader, because the
 * local clock may be wrong, or log time may be ahead of all clocks after a clock error.
 *
 * A log remembers the last HM_SESSION_WINDOW seqs of a session, but the full response only for
 * the latest. A client therefore uses several sessions per log, each with few open requests. */
#pragma once

#include "core/base/random.h"
#include "core/log/sessions.h"

/* The session and seq of a request, which are the same for all attempts. */
struct hm_request_id {
    struct hm_id session;
    uint64_t seq;  /* sequence number in the session, from 1; 0: not assigned */
    uint32_t slot; /* 1-based slot of the session; 0: not from this table */
};

struct hm_client_session {
    struct hm_name log;
    struct hm_id id;
    uint64_t next_seq;
    uint64_t open; /* bit i is set while request next_seq - 1 - i is outstanding */
    hm_ms made_at;
    uint64_t log_ms; /* log time as reported at `reported_at` */
    hm_ms reported_at;
};

/* The sessions of one client. A zeroed struct is valid and empty. */
struct hm_client_sessions {
    uint32_t window; /* maximum range of outstanding sequence numbers; 0: HM_SESSION_WINDOW */
    struct hm_client_session *items;
    size_t count;
};

/* Returns a new session id: a version 7 UUID (RFC 9562) with the log time `log_ms`. */
struct hm_id hm_session_at(struct hm_id random, uint64_t log_ms);

/* Assigns a session and a seq to a request, creating a session if necessary. `log_ms` is the
 * current log time, or HM_NEVER to use a recently reported time. `now` is from any monotonic
 * clock. Returns false and leaves `out` unchanged if the caller must first get the log time from
 * the leader or, if `log_ms` was given, if the session table is full. */
HM_MUST_USE bool hm_client_sessions_assign(struct hm_client_sessions *sessions,
                                           struct hm_random *random, hm_ms now,
                                           const struct hm_name *log, uint64_t log_ms,
                                           struct hm_request_id *out);
/* Releases a request that completed with `status` or was abandoned. After HM_SESSION_EXPIRED,
 * the session and its cached log time are not used again. */
void hm_client_sessions_release(struct hm_client_sessions *sessions, hm_ms now,
                                const struct hm_request_id *request, enum hm_status status);
void hm_client_sessions_fini(struct hm_client_sessions *sessions);
