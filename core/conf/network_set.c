#include "core/conf/network_set.h"

#include <string.h>

struct hm_network hm_network_of_address(const struct hm_addr *addr)
{
    return (struct hm_network){*addr, 8 * (unsigned)hm_addr_ip_bytes(addr), true};
}

bool hm_network_contains(const struct hm_network *outer, const struct hm_network *inner)
{
    return outer->bits <= inner->bits &&
           hm_addr_same_network(&outer->addr, outer->bits, &inner->addr);
}

/* A network precedes the networks that it contains. */
static int compare_networks(const void *left, const void *right)
{
    const struct hm_network *a = left;
    const struct hm_network *b = right;
    if (a->addr.family != b->addr.family) {
        return a->addr.family - b->addr.family;
    }
    int order = memcmp(a->addr.ip, b->addr.ip, hm_addr_ip_bytes(&a->addr));
    return order != 0 ? order : (int)a->bits - (int)b->bits;
}

void hm_network_set_init(struct hm_network_set *set, const struct hm_network *networks,
                         size_t count)
{
    if (count == 0) {
        return;
    }
    struct hm_network *sorted = hm_alloc(count, sizeof *sorted);
    memcpy(sorted, networks, count * sizeof *sorted);
    HM_SORT(sorted, count, compare_networks);
    size_t kept = 0;
    HM_EACH(sorted, count, network) {
        if (network->is_address) {
            HM_APPEND(set->addresses, set->address_count) = *network;
        }
        /* Two CIDR prefixes are either disjoint or nested. */
        if (kept == 0 || !hm_network_contains(&sorted[kept - 1], network)) {
            sorted[kept++] = *network;
        }
    }
    set->outermost = sorted;
    set->outermost_count = kept;
}

static bool is_contained(const struct hm_network *sorted, size_t count,
                         const struct hm_network *network)
{
    size_t end = HM_SEARCH(count, at, compare_networks(&sorted[at], network) <= 0);
    return end > 0 && hm_network_contains(&sorted[end - 1], network);
}

enum hm_network_match hm_network_set_find(const struct hm_network_set *set,
                                          const struct hm_network *network)
{
    if (network->is_address && is_contained(set->addresses, set->address_count, network)) {
        return HM_MATCH_ADDRESS;
    }
    return is_contained(set->outermost, set->outermost_count, network) ? HM_MATCH_NETWORK
                                                                       : HM_MATCH_NONE;
}

void hm_network_set_fini(struct hm_network_set *set)
{
    hm_free(set->outermost);
    hm_free(set->addresses);
    *set = (struct hm_network_set){};
}
