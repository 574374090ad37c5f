#include "ngx_hivemind/routing/table/radix_sort.h"

#include <hivemind/base.h>

#include <string.h>

/* Up to this count, insertion sort is faster. */
#define INSERTION_COUNT_MAX 48u

static void sort_by_insertion(struct hm_sort_item *items, size_t count)
{
    for (size_t i = 1; i < count; i++) {
        struct hm_sort_item item = items[i];
        size_t at = i;
        for (; at > 0 && items[at - 1].key > item.key; at--) {
            items[at] = items[at - 1];
        }
        items[at] = item;
    }
}

/* Copies the items to `to`, ordered by the byte of the key that starts at bit `shift`. */
static void sort_by_byte(const struct hm_sort_item *from, size_t count, unsigned shift,
                         struct hm_sort_item *to)
{
    size_t starts[UINT8_MAX + 2] = {0};
    for (size_t i = 0; i < count; i++) {
        starts[(uint8_t)(from[i].key >> shift) + 1]++;
    }
    for (size_t byte = 1; byte <= UINT8_MAX; byte++) {
        starts[byte] += starts[byte - 1];
    }
    for (size_t i = 0; i < count; i++) {
        to[starts[(uint8_t)(from[i].key >> shift)]++] = from[i];
    }
}

void hm_radix_sort(struct hm_sort_item *items, size_t count)
{
    if (count <= INSERTION_COUNT_MAX) {
        sort_by_insertion(items, count);
        return;
    }
    uint64_t varying_bits = 0;
    for (size_t i = 1; i < count; i++) {
        varying_bits |= items[i].key ^ items[0].key;
    }
    HM_AUTO_FREE struct hm_sort_item *spare = hm_resize(NULL, count, sizeof *spare);
    struct hm_sort_item *from = items, *to = spare;
    for (unsigned shift = 0; shift < 64; shift += 8) {
        if ((uint8_t)(varying_bits >> shift)) {
            sort_by_byte(from, count, shift, to);
            to = from;
            from = from == items ? spare : items;
        }
    }
    if (from != items) {
        memcpy(items, from, count * sizeof *items);
    }
}
