/* Finds pauses in the cluster's events. A member has paused if it was removed as failed, and then
 * rejoined within five minutes without a restart. The history is derived from committed events, so
 * all control nodes have the same history. It is not part of the replicated state. All times are
 * log times, in Unix milliseconds. */
#pragma once

#include "core/base/hash_index.h"
#include "core/wire/message.h"

/* How long a pause is remembered after the member has rejoined. */
#define HM_PAUSE_MEMORY_MS 600000u

/* A zeroed struct is an empty history. It has an entry for each member that failed recently. */
struct hm_pause_history {
    struct hm_pause_entry *entries;
    size_t count;
    struct hm_index by_id; /* hash of the member's id -> index in `entries` */
    uint64_t sweep_at_ms;  /* when to remove the expired entries next */
};

void hm_pause_history_fini(struct hm_pause_history *history);

/* Records the body of an event; events must be passed in order. Returns true if the event is the
 * join that ends a pause, and then sets `*absence_ms` to the time since the removal. */
bool hm_pause_history_record(struct hm_pause_history *history, const struct hm_message *body,
                             uint64_t time_ms, uint64_t *absence_ms);
/* Returns true if the member's latest join has ended a pause within HM_PAUSE_MEMORY_MS. */
bool hm_pause_history_has_paused(const struct hm_pause_history *history, const struct hm_id *id,
                                 uint64_t time_ms);
