/* The session table of a log. It records each client's applied requests, to detect duplicates. */
#pragma once

#include "core/log/state_machine.h"

#define HM_SESSIONS_MAX   131072u /* the most sessions that a log_state message can list */
#define HM_SESSION_WINDOW 64u     /* number of sequence numbers remembered per session */

/* The text of a log_clock, which requests the log time. No state machine uses this text as a
 * query. */
#define HM_LOG_CLOCK_TEXT "log time"

/* A stateless machine, for a log that consists only of its retained entries. Any client may
 * write, either without a session or with a session whose id is a version 7 UUID (RFC 9562)
 * created within the last 50 minutes of log time. Idle sessions expire after an hour, so an
 * expired session is never accepted again. */
extern const struct hm_machine hm_list_machine;

/* Returns the creation time in a session's version 7 UUID, in Unix ms. */
uint64_t hm_session_made_at(const struct hm_id *session);

/* A zeroed struct is a valid empty table. */
struct hm_sessions {
    struct hm_session *items; /* by ascending id */
    size_t count;             /* <= HM_SESSIONS_MAX */
    uint64_t oldest_ms;       /* lower bound on the sessions' last use, in log time */
};

/* Records that `seq` (at least 1) of a session is applied at log time `now_ms`. Returns HM_OK
 * for a new request, HM_EXISTS for a duplicate, and HM_FULL if the session table is full.
 * Returns HM_SESSION_EXPIRED if `seq` is HM_SESSION_WINDOW or more below the latest seq; the
 * request may be a duplicate and must not be applied. */
HM_MUST_USE enum hm_status hm_sessions_note(struct hm_sessions *sessions, const struct hm_id *id,
                                            uint64_t seq, uint64_t now_ms);
/* Records a response for duplicate requests. The table stores the status and index of the latest
 * seq, and only success or failure for earlier seqs. */
void hm_sessions_answered(struct hm_sessions *sessions, const struct hm_id *id, uint64_t seq,
                          const struct hm_outcome *outcome);
/* Returns true if this seq was applied with a status other than HM_OK. */
bool hm_sessions_refused(const struct hm_sessions *sessions, const struct hm_id *id, uint64_t seq);
/* Returns the session, valid until the next change, or NULL. */
const struct hm_session *hm_sessions_find(const struct hm_sessions *sessions,
                                          const struct hm_id *id);
/* Restarts a session at `seq`, which is marked as used. Requests HM_SESSION_WINDOW or more below
 * `seq` are rejected as too old. Does nothing if the table is full. */
void hm_sessions_begin(struct hm_sessions *sessions, const struct hm_id *id, uint64_t seq,
                       uint64_t now_ms);
void hm_sessions_remove(struct hm_sessions *sessions, const struct hm_id *id);
/* Removes the sessions that were idle for an hour of log time. */
void hm_sessions_expire(struct hm_sessions *sessions, uint64_t now_ms);
/* Replaces the table. Returns HM_BAD_BYTES, and changes nothing, if the sessions are not sorted. */
HM_MUST_USE enum hm_status hm_sessions_load(struct hm_sessions *sessions,
                                            const struct hm_session *items, size_t count);
void hm_sessions_fini(struct hm_sessions *sessions);
