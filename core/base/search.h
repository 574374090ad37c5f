/* Sorted arrays. */
#pragma once

#include "core/base/bytes.h"

#include <stddef.h>

/* Sorts like hm_bytes_sort and removes duplicates. Returns the new count. */
static inline size_t hm_bytes_sort_unique(struct hm_bytes *items, size_t count)
{
    size_t unique_count = 0;
    hm_bytes_sort(items, count);
    for (size_t i = 0; i < count; i++) {
        if (unique_count == 0 || !hm_bytes_equal(items[unique_count - 1], items[i])) {
            items[unique_count++] = items[i];
        }
    }
    return unique_count;
}
