/* Keeps the writes through one node in order when different replicas apply them. The node records
 * each acknowledged write, and derives the conditions (message store_order) for the next write of
 * the same row. A put or a deletion only needs a later timestamp. A patch also needs the row's
 * bases, which are the changes that determine the current incarnation of the row. */
#pragma once

#include "modules/roles/store/version_vector.h"

/* A replica whose clock is further ahead than this is rejected, because its writes would always
 * win. */
#define HM_STORE_AHEAD_MS 300000u

/* The maximum number of writers in a vector of bases. Receivers must enforce this limit. */
#define HM_STORE_BASES_MAX 64u

/* The acknowledged writes of one dataset. Keys share a fixed number of slots, so the conditions can
 * be stricter than necessary, but never weaker. A zeroed struct is an empty history. */
struct hm_write_history {
    struct hm_write_slot *slots;
};

/* Adds a change to a vector of bases, which the caller releases with hm_vector_fini. */
void hm_write_bases_add(struct hm_store_vector *bases, uint64_t writer, uint64_t time);
/* Adds the conditions for `write` to `order->after` and `order->bases`. Returns the monotonic time
 * at which the latest of the earlier writes was recorded, or 0. */
hm_ms hm_write_history_require(const struct hm_write_history *history,
                               const struct hm_store_write *write, struct hm_store_order *order);
/* Records that a replica has applied `write` under the conditions `order`. `now` is monotonic. */
void hm_write_history_record(struct hm_write_history *history, hm_ms now,
                             const struct hm_store_write *write, const struct hm_store_order *order,
                             const struct hm_store_receipt *receipt);
/* Releases the memory, and leaves an empty history. */
void hm_write_history_fini(struct hm_write_history *history);
