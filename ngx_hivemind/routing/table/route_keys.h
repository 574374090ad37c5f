/* A set of route keys that retains the order of insertion. */
#pragma once

#include "ngx_hivemind/routing/table/table_route.h"

/* A zeroed struct is an empty set. */
struct hm_route_keys {
    struct hm_route_key *items;
    size_t count;
    struct hm_index by_hash;
};

/* Returns the position of the key in `items`, or HM_INDEX_END. */
uint32_t hm_route_keys_find(const struct hm_route_keys *keys, const struct hm_route_key *key);
/* Appends a copy of the key unless the set has it, and returns its position. `key` must not point
 * into the set. */
uint32_t hm_route_keys_add(struct hm_route_keys *keys, const struct hm_route_key *key);
/* Frees the set and leaves it empty. */
void hm_route_keys_fini(struct hm_route_keys *keys);
