#include <hivemind/base.h>
#include <hivemind/prefix_set.h>

#include <endian.h>

static uint64_t read_address_half(const struct hm_addr *addr, size_t at)
{
    uint64_t half;
    memcpy(&half, addr->ip + at, sizeof half);
    return be64toh(half);
}

/* Compares by family, then by address. An IPv4 address is in the first half only. */
static int compare_prefixes(const struct hm_addr *a, const struct hm_addr *b)
{
    uint64_t first = a->family;
    uint64_t second = b->family;
    if (first == second) {
        first = read_address_half(a, 0);
        second = read_address_half(b, 0);
    }
    if (first == second) {
        first = read_address_half(a, 8);
        second = read_address_half(b, 8);
    }
    return (first > second) - (first < second);
}

static int compare_ranges(const void *a, const void *b)
{
    return compare_prefixes(&((const struct hm_prefix_range *)a)->first,
                            &((const struct hm_prefix_range *)b)->first);
}

static struct hm_prefix_range range_of(const struct hm_addr *addr, unsigned bits)
{
    struct hm_prefix_range range = {*addr, *addr};
    unsigned all = addr->family == 4 ? 32 : 128;
    for (unsigned bit = bits; bit < all; bit++) {
        range.last.ip[bit / 8] |= (uint8_t)(0x80 >> bit % 8);
    }
    return range;
}

void hm_prefix_set_init(struct hm_prefix_set *set, const struct hm_conf_node *list)
{
    *set = (struct hm_prefix_set){0};
    if (list->count == 0) {
        return;
    }
    struct hm_prefix_range *ranges = hm_alloc(list->count, sizeof *ranges);
    size_t found = 0;
    for (const struct hm_conf_node *at = list->first; at; at = at->next) {
        ranges[found++] = range_of(&at->addr, (unsigned)at->integer);
    }
    HM_SORT(ranges, found, compare_ranges);
    size_t count = 0; /* two prefixes are either disjoint, or one contains the other */
    for (size_t i = 0; i < found; i++) {
        if (count == 0 || compare_prefixes(&ranges[i].first, &ranges[count - 1].last) > 0) {
            ranges[count++] = ranges[i];
        } else if (compare_prefixes(&ranges[i].last, &ranges[count - 1].last) > 0) {
            /* The same first address, but a larger range. */
            ranges[count - 1].last = ranges[i].last;
        }
    }
    *set = (struct hm_prefix_set){ranges, count};
}

void hm_prefix_set_fini(struct hm_prefix_set *set)
{
    hm_free(set->ranges);
    *set = (struct hm_prefix_set){0};
}

bool hm_prefix_set_contains(const struct hm_prefix_set *set, const struct hm_addr *addr)
{
    const struct hm_prefix_range *ranges = set->ranges;
    size_t index = HM_SEARCH(set->count, at, compare_prefixes(&ranges[at].last, addr) < 0);
    return index < set->count && compare_prefixes(&ranges[index].first, addr) <= 0;
}
