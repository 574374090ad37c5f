#include "ngx_hivemind/routing/table/route_keys.h"

#include <string.h>

static bool is_same_key(const struct hm_route_key *a, const struct hm_route_key *b)
{
    return a->kind == b->kind && a->size == b->size && memcmp(a->name, b->name, a->size) == 0;
}

uint32_t hm_route_keys_find(const struct hm_route_keys *keys, const struct hm_route_key *key)
{
    return HM_INDEX_FIND(&keys->by_hash, key->hash, slot, is_same_key(&keys->items[slot], key));
}

uint32_t hm_route_keys_add(struct hm_route_keys *keys, const struct hm_route_key *key)
{
    uint32_t position = hm_route_keys_find(keys, key);
    if (position == HM_INDEX_END) {
        position = (uint32_t)keys->count;
        hm_index_add(&keys->by_hash, key->hash, position);
        HM_APPEND(keys->items, keys->count) = *key;
    }
    return position;
}

void hm_route_keys_fini(struct hm_route_keys *keys)
{
    hm_free(keys->items);
    hm_index_fini(&keys->by_hash);
    *keys = (struct hm_route_keys){0};
}
