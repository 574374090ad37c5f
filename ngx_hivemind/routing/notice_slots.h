/* The shared memory through which nginx's workers pass notices (core/wire/notice.h) to the node
 * process. No function takes a lock, so a process can die at any point. A race can lose a count, or
 * the last peer and path. */
#pragma once

#include "core/wire/notice.h"

constexpr size_t HM_NOTICE_SLOTS = 256;
constexpr size_t HM_NOTICE_STREAKS = 4096;

struct hm_notice_slot {
    /* The upper half is a hash of the rule and the site, and the lower half is the count since the
     * node emptied the slot. 0: the slot is free. */
    uint64_t state;
    uint32_t checksum; /* of `last`; it differs after concurrent writes */
    struct hm_notice last;
};

/* A zeroed struct is valid and empty. */
struct hm_notice_slots {
    struct hm_notice_slot slots[HM_NOTICE_SLOTS];
    /* The consecutive requests to a site that have lost their forwarding headers. The upper half is
     * the site's id, and the lower half is the count. A colliding site replaces the entry. */
    uint64_t streaks[HM_NOTICE_STREAKS];
};

/* For a worker. Drops the notice if it finds no slot. */
void hm_notice_slots_add(struct hm_notice_slots *slots, const struct hm_notice *notice);
/* For a worker. Adds a request to the streak of a site, and returns the streak's length. */
[[nodiscard]] uint32_t hm_notice_slots_extend_streak(struct hm_notice_slots *slots, uint32_t site);

/* For a worker. Only reads, so ordinary requests share the cache line. */
[[nodiscard]] static inline bool hm_notice_slots_has_streak(const struct hm_notice_slots *slots,
                                                            uint32_t site)
{
    return __atomic_load_n(&slots->streaks[site % HM_NOTICE_STREAKS], __ATOMIC_RELAXED) >> 32 ==
           site;
}

/* For a worker. Keeps the streak of a colliding site. */
static inline void hm_notice_slots_end_streak(struct hm_notice_slots *slots, uint32_t site)
{
    if (hm_notice_slots_has_streak(slots, site)) {
        __atomic_store_n(&slots->streaks[site % HM_NOTICE_STREAKS], 0, __ATOMIC_RELAXED);
    }
}

/* For the node. Discards the streaks, and the notices that it has not taken. */
void hm_notice_slots_clear(struct hm_notice_slots *slots);
/* For the node. Removes the next notice, and validates it, because the node does not trust the
 * workers. Start with `*cursor` 0. Returns false at the end. */
[[nodiscard]] bool hm_notice_slots_take(struct hm_notice_slots *slots, size_t *cursor,
                                        struct hm_notice *out);
