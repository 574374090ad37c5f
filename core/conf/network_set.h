/* A set of IP networks that is searched in logarithmic time. networks.h parses a list into a set.
 */
#pragma once

#include "core/base/ids.h"

/* The result of matching an address against a list. */
enum hm_network_match {
    HM_MATCH_INVALID_LIST, /* the list is malformed */
    HM_MATCH_NONE,
    HM_MATCH_NETWORK, /* the address is in a listed network */
    HM_MATCH_ADDRESS
};

struct hm_network {
    struct hm_addr addr; /* all host bits are zero */
    unsigned bits;
    bool is_address; /* listed without a prefix length, which also admits a default gateway */
};

/* A zeroed struct is an empty set. */
struct hm_network_set {
    struct hm_network *outermost; /* sorted and disjoint */
    size_t outermost_count;
    struct hm_network *addresses; /* the networks with `is_address`, sorted */
    size_t address_count;
};

/* Returns the network that consists of one address. */
[[nodiscard]] struct hm_network hm_network_of_address(const struct hm_addr *addr);
[[nodiscard]] bool hm_network_contains(const struct hm_network *outer,
                                       const struct hm_network *inner);

/* Fills the empty `set` with copies of `networks`, which may overlap and have any order. */
void hm_network_set_init(struct hm_network_set *set, const struct hm_network *networks,
                         size_t count);
/* Returns HM_MATCH_ADDRESS if both `network` and an equal member have `is_address`, and otherwise
 * HM_MATCH_NETWORK if one member contains `network`. Adjacent members are not merged. */
[[nodiscard]] enum hm_network_match hm_network_set_find(const struct hm_network_set *set,
                                                        const struct hm_network *network);
void hm_network_set_fini(struct hm_network_set *set);
