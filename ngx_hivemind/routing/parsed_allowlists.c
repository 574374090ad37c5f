#include "ngx_hivemind/routing/parsed_allowlists.h"

/* Shorter lists are parsed quickly, and would only displace the long lists. */
static constexpr size_t CACHED_BYTES_MIN = 64;
/* A full cache starts again after this many misses, which removes the lists that are no longer
 * used. An eviction at each miss would make too many lists slower than they are without a cache. */
static constexpr size_t OVERFLOWS_MAX = 32 * HM_PARSED_ALLOWLISTS_MAX;

static uint32_t add_list(struct hm_parsed_allowlists *cache, struct hm_bytes list)
{
    struct hm_network_set set = {};
    if (hm_networks_find(list, nullptr) != HM_MATCH_INVALID_LIST) {
        hm_networks_parse(list, &set);
    }
    size_t count = cache->texts.count;
    HM_APPEND(cache->sets, count) = set;
    return hm_text_set_add(&cache->texts, hm_arena_copy(&cache->arena, list));
}

/* Returns HM_INDEX_END for a list that is not cached. */
static uint32_t obtain_number(struct hm_parsed_allowlists *cache, struct hm_bytes list)
{
    if (list.size < CACHED_BYTES_MIN) {
        return HM_INDEX_END;
    }
    const uint32_t number = hm_text_set_find(&cache->texts, list);
    if (number != HM_INDEX_END) {
        return number;
    }
    if (cache->texts.count == HM_PARSED_ALLOWLISTS_MAX) {
        if (++cache->overflow_count < OVERFLOWS_MAX) {
            return HM_INDEX_END;
        }
        hm_parsed_allowlists_fini(cache);
    }
    return add_list(cache, list);
}

enum hm_network_match hm_parsed_allowlists_search(struct hm_parsed_allowlists *cache,
                                                  struct hm_allowlist *list,
                                                  const struct hm_addr *addr)
{
    if (list->epoch != cache->reset_count + 1) {
        const uint32_t number = obtain_number(cache, list->text);
        if (number == HM_INDEX_END) {
            return hm_networks_find(list->text, addr);
        }
        list->number = number;
        list->epoch = cache->reset_count + 1;
    }
    const struct hm_network client = hm_network_of_address(addr);
    return hm_network_set_find(&cache->sets[list->number], &client);
}

enum hm_network_match hm_parsed_allowlists_find(struct hm_parsed_allowlists *cache,
                                                struct hm_bytes list, const struct hm_addr *addr)
{
    return hm_parsed_allowlists_search(cache, &(struct hm_allowlist){.text = list}, addr);
}

void hm_parsed_allowlists_fini(struct hm_parsed_allowlists *cache)
{
    HM_EACH(cache->sets, cache->texts.count, set) {
        hm_network_set_fini(set);
    }
    hm_free(cache->sets);
    hm_text_set_fini(&cache->texts);
    hm_arena_fini(&cache->arena);
    *cache = (struct hm_parsed_allowlists){.reset_count = cache->reset_count + 1};
}
