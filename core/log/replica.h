/* The replicated state of a log: sessions, log time, retained entries and the state machine.
 * Applying the committed requests in order gives the same state on every participant. */
#pragma once

#include "core/log/retained_entries.h"
#include "core/log/sessions.h"

struct hm_replica {
    const struct hm_machine *machine;
    void *context;    /* passed to the machine */
    uint64_t index;   /* index of the last entry */
    uint64_t time_ms; /* log time */
    struct hm_sessions sessions;
    struct hm_retained_entries retained;
};

void hm_replica_init(struct hm_replica *replica, const struct hm_machine *machine, void *context);
/* Makes the replica look up retained entries with `body` instead of copying them. Call before
 * applying any entry. */
void hm_replica_look_up(struct hm_replica *replica, hm_retained_body *body, void *context);
void hm_replica_fini(struct hm_replica *replica);

/* Applies a committed request, unless it is a duplicate or its session is rejected. Writes the
 * response to `out`. */
void hm_replica_apply(struct hm_replica *replica, const struct hm_log_request *request,
                      uint64_t raft_index, struct hm_outcome *out);
/* Returns the index of the oldest retained entry, or the last index plus one if there is none. */
uint64_t hm_replica_oldest(const struct hm_replica *replica);

/* Encodes the replica as a log_state into an empty buffer, with or without the retained entries. */
void hm_replica_snapshot(const struct hm_replica *replica, bool with_retained, struct hm_buf *out);
/* Like hm_replica_snapshot, but omits the machine state, which hm_message_complete adds. */
void hm_replica_describe(const struct hm_replica *replica, bool with_retained, struct hm_buf *out);
/* Replaces the replica's state with a snapshot. On HM_BAD_BYTES, the replica is unchanged. */
HM_MUST_USE enum hm_status hm_replica_install(struct hm_replica *replica, struct hm_bytes snapshot);
