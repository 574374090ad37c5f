/* A worker's parsed copies of the table entries of one kind. Each lookup compares the entry's
 * generation with the table's, so no entry outlives a change of its rules. */
#pragma once

#include "ngx_hivemind/routing/site_rules.h"

constexpr size_t HM_CACHED_SITES_MAX = 512;

/* Set `table` and `kind`, and zero the rest. */
struct hm_site_cache {
    const struct hm_table *table;
    enum hm_route_kind kind;
    struct hm_site *sites[HM_CACHED_SITES_MAX]; /* of known names; nullptr: unused */
    uint32_t next_slot;                         /* has the oldest site, or none */
    struct hm_index index;                      /* from the hash of a name to its slot */
    struct hm_site *unknown;                    /* the last name that the table does not have */
    struct hm_site *last;     /* one of `sites`, which was found last; or nullptr */
    struct hm_site **retired; /* see hm_site_cache_collect */
    size_t retired_count;
};

/* Looks up a name like hm_site_find. The result stays valid, and keeps its rules, until the next
 * hm_site_cache_collect, whatever is looked up meanwhile. */
[[nodiscard]] const struct hm_site *hm_site_cache_find(struct hm_site_cache *cache,
                                                       struct hm_bytes name);
/* Frees the sites that have left the cache. Call while `retired_count` is not 0, and no caller
 * holds a result. */
void hm_site_cache_collect(struct hm_site_cache *cache);
void hm_site_cache_fini(struct hm_site_cache *cache);
