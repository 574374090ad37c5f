/* Shared memory in which the node marks the addresses whose idle connections the workers should
 * close. Addresses can share a slot, which only costs a new connection. */
#pragma once

#include "core/base/hash.h"

#include <stdatomic.h>

constexpr size_t HM_IDLE_MARK_SLOTS = 4096;

/* A zeroed struct has no marks. Only the node writes. */
struct hm_idle_marks {
    _Atomic uint64_t latest;                    /* the number of the latest mark */
    _Atomic uint64_t slots[HM_IDLE_MARK_SLOTS]; /* the same, by the hash of the address */
};

static inline void hm_idle_marks_add(struct hm_idle_marks *marks, const struct hm_addr *addr)
{
    const uint64_t number = marks->latest + 1;
    marks->slots[hm_hash_addr(addr) % HM_IDLE_MARK_SLOTS] = number;
    marks->latest = number;
}

/* Returns true if the address was marked after `latest` had the value `since`. */
[[nodiscard]] static inline bool hm_idle_marks_include(const struct hm_idle_marks *marks,
                                                       const struct hm_addr *addr, uint64_t since)
{
    return marks->slots[hm_hash_addr(addr) % HM_IDLE_MARK_SLOTS] > since;
}
