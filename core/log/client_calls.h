/* Tracks a client's in-flight calls to the leader of a replicated log, and schedules retries.
 * The owner chooses the node and sends the messages; this file does no I/O.
 *
 * A call is retried with the same session and seq until it is answered or its deadline passes.
 * The outcome of an unanswered attempt is unknown, but the log applies a duplicate request only
 * once.
 *
 * Lifecycle of a call:
 * 1. The owner calls hm_calls_add, fills in the call, and schedules it with hm_calls_try_at.
 * 2. hm_calls_output returns each call that is due. If the deadline has passed, the owner ends
 *    the call. Otherwise it sends the request and schedules a retry with hm_calls_try_at.
 * 3. When a response arrives, the owner retries soon if hm_call_was_not_accepted returns true.
 * 4. Otherwise, the owner ends the call with hm_calls_remove or hm_calls_take. */
#pragma once

#include "core/effects/effect.h"
#include "core/log/client_sessions.h"

/* A call. Pointers to a call stay valid until it is removed. */
struct hm_call {
    uint64_t id;   /* identifies the call in messages; increasing */
    unsigned kind; /* `kind` and `user` are defined by the owner */
    uint64_t user;
    struct hm_buf message; /* the request; owned */
    struct hm_peer peer;   /* recipient of the last attempt */
    uint32_t attempt;      /* number of attempts, each to a different node */
    /* Session and seq of a log request. Zero if not assigned yet or not needed. */
    struct hm_request_id request_id;
    hm_ms retry_at;    /* set by hm_calls_try_at; HM_NEVER: no retry */
    hm_ms deadline;    /* HM_NEVER: no timeout */
    bool is_abandoned; /* the owner will discard the response */
};

/* The calls of one client. A zeroed struct is valid and empty. */
struct hm_calls {
    /* Size of the owner's struct, whose first member is the hm_call. 0 for a plain hm_call. */
    size_t call_bytes;
    /* Id of the last call; the owner may raise it to avoid the ids of an earlier run. */
    uint64_t last_id;

    struct hm_call **items; /* the calls, by ascending id, at indexes first .. first + count - 1 */
    size_t first;
    size_t count;
    hm_ms due;     /* no call is due earlier; invalid if there are no calls */
    size_t cursor; /* position of hm_calls_output in its round; < count while `is_yielded` */
    bool in_round;
    bool is_yielded; /* the call at `cursor` was returned last and still exists */
    bool paused;     /* hm_calls_pause was called, and no round has begun since */
};

/* Adds a call with all other fields zeroed. The call is not attempted until hm_calls_try_at. */
struct hm_call *hm_calls_add(struct hm_calls *calls, unsigned kind, uint64_t user, hm_ms deadline);
/* Returns the call with this id, or NULL if it has ended. */
struct hm_call *hm_calls_find(const struct hm_calls *calls, uint64_t id);
/* Returns the call at index `i`, in id order. `i` < calls->count. */
static inline struct hm_call *hm_calls_at(const struct hm_calls *calls, size_t i)
{
    return calls->items[calls->first + i];
}
/* Removes a call without freeing it: the caller has to call hm_call_free. */
void hm_calls_take(struct hm_calls *calls, struct hm_call *call);
void hm_call_free(struct hm_call *call);
/* Removes and frees a call, if it is there. */
void hm_calls_remove(struct hm_calls *calls, uint64_t id);

void hm_calls_try_at(struct hm_calls *calls, struct hm_call *call, hm_ms at);
/* Like hm_calls_try_at, but never postpones the call. */
void hm_calls_try_sooner(struct hm_calls *calls, struct hm_call *call, hm_ms at);
/* Returns true if the status means that the request was not accepted, so that it can be retried
 * on another node or later. */
bool hm_call_was_not_accepted(enum hm_status status);

/* Returns the next call that is due for an attempt or has reached its deadline. Each call is
 * returned once per round, in id order, and NULL ends the round. Calls may be added and removed
 * during a round. */
struct hm_call *hm_calls_output(struct hm_calls *calls, hm_ms now);
/* Ends the round because the call returned last cannot be sent now. Later calls also wait, to
 * preserve the order. The next round starts at `at`, when another call is due, or after
 * hm_calls_resume. */
void hm_calls_pause(struct hm_calls *calls, hm_ms at);
void hm_calls_resume(struct hm_calls *calls);
/* Returns when hm_calls_output should be called next. */
hm_ms hm_calls_deadline(const struct hm_calls *calls);
void hm_calls_fini(struct hm_calls *calls);
