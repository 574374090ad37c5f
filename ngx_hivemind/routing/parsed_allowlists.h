/* A worker's cache of parsed IP allowlists. The key is the whole text of a list, so no entry can be
 * outdated, and any number of sites can share an entry. */
#pragma once

#include "core/base/text_set.h"
#include "core/conf/networks.h"

constexpr size_t HM_PARSED_ALLOWLISTS_MAX = 1024;

/* A zeroed struct is an empty cache. */
struct hm_parsed_allowlists {
    struct hm_text_set texts;
    struct hm_network_set *sets; /* by the number of the text; empty for an invalid list */
    struct hm_arena arena;       /* owns the texts */
    size_t overflow_count;       /* the searches in lists for which the cache had no room */
    uint64_t reset_count;        /* how often the cache was emptied */
};

/* A list that does not change, and its place in one cache. Set `text`, and zero the rest. */
struct hm_allowlist {
    struct hm_bytes text;
    uint64_t epoch; /* `number` is valid while this is the cache's `reset_count` + 1 */
    uint32_t number;
};

/* Like hm_networks_find, except that an invalid list may give HM_MATCH_NONE. `list` must not change
 * during the call, so it must not be in shared memory. */
[[nodiscard]] enum hm_network_match hm_parsed_allowlists_find(struct hm_parsed_allowlists *cache,
                                                              struct hm_bytes list,
                                                              const struct hm_addr *addr);
/* Likewise, but hashes and compares the text only in the first search. */
[[nodiscard]] enum hm_network_match hm_parsed_allowlists_search(struct hm_parsed_allowlists *cache,
                                                                struct hm_allowlist *list,
                                                                const struct hm_addr *addr);
void hm_parsed_allowlists_fini(struct hm_parsed_allowlists *cache);
