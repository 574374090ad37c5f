/* Sorted arrays. */
#pragma once

#include "core/base/bytes.h"

#include <stdbool.h>
#include <stddef.h>

/* Binary search over `count` indexes. `is_before` is an expression that uses the index `at`, and
 * must be true for a prefix of the range. Evaluates to the first index for which it is false, or
 * `count`. */
#define HM_SEARCH(count, at, is_before)            \
    ({                                             \
        size_t low_ = 0;                           \
        size_t high_ = (count);                    \
        while (low_ < high_) {                     \
            size_t at = low_ + (high_ - low_) / 2; \
            if (is_before) {                       \
                low_ = at + 1;                     \
            } else {                               \
                high_ = at;                        \
            }                                      \
        }                                          \
        low_;                                      \
    })

/* Sorts like hm_bytes_sort and removes duplicates. Returns the new count. */
static inline size_t hm_bytes_sort_unique(struct hm_bytes *items, size_t count)
{
    size_t kept = 0;
    hm_bytes_sort(items, count);
    for (size_t i = 0; i < count; i++) {
        if (kept == 0 || !hm_bytes_equal(items[kept - 1], items[i])) {
            items[kept++] = items[i];
        }
    }
    return kept;
}
