/* Finds pauses in the cluster's events. A member has paused if it was removed as failed, and then
 * rejoined within five minutes without a restart. All times are log times, in Unix milliseconds. */
#pragma once

#include "core/base/hash_index.h"
#include "core/wire/message.h"

/* A zeroed struct is an empty history. It has an entry for each member that has failed. */
struct hm_pause_history {
    struct hm_pause_entry *entries;
    size_t count;
    struct hm_index by_id; /* hash of the member's id -> index in `entries` */
};

void hm_pause_history_fini(struct hm_pause_history *history);

/* Records the body of an event; events must be passed in order. Returns true if the event is the
 * join that ends a pause, and then sets `*absence_ms` to the time since the removal. */
bool hm_pause_history_record(struct hm_pause_history *history, const struct hm_message *body,
                             uint64_t time_ms, uint64_t *absence_ms);
