/* Sorts by 64-bit keys in linear time. With qsort, sorting would take a third of the time for
 * building a large route. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct hm_sort_item {
    uint64_t key;
    uint32_t value;
};

/* Sorts the items by ascending key. The sort is stable, so a longer key can be sorted with several
 * calls, starting with its least significant part. */
void hm_radix_sort(struct hm_sort_item *items, size_t count);
