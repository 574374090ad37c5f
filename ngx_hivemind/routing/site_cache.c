#include "ngx_hivemind/routing/site_cache.h"

#include "core/base/hash.h"

#include <string.h>

/* A client chooses the names below a wildcard, but can at most fill the cache with collisions. */
static uint64_t hash_name(struct hm_bytes name)
{
    const uint64_t checksum = hm_crc32c(0, name);
    return checksum << 32 | checksum;
}

static bool has_name(const struct hm_site *site, struct hm_bytes name)
{
    return site->name_size == name.size &&
           (name.size == 0 || memcmp(site->name, name.data, name.size) == 0);
}

static bool is_current(const struct hm_site *site, struct hm_bytes name, uint64_t generation)
{
    return site && site->generation == generation && has_name(site, name);
}

/* `site` may be nullptr. */
static void retire_site(struct hm_site_cache *cache, struct hm_site *site)
{
    if (site) {
        HM_APPEND(cache->retired, cache->retired_count) = site;
    }
}

static void clear_slot(struct hm_site_cache *cache, uint32_t slot)
{
    struct hm_site *site = cache->sites[slot];
    if (site) {
        const struct hm_bytes name = {site->name, site->name_size};
        hm_index_remove(&cache->index, hash_name(name), slot);
        retire_site(cache, site);
        cache->sites[slot] = nullptr;
    }
}

static uint32_t take_oldest_slot(struct hm_site_cache *cache)
{
    const uint32_t slot = cache->next_slot;
    cache->next_slot = (uint32_t)((slot + 1) % HM_CACHED_SITES_MAX);
    clear_slot(cache, slot);
    return slot;
}

/* `slot` has the outdated site of the name, or is HM_INDEX_END. */
static struct hm_site *load_site(struct hm_site_cache *cache, struct hm_bytes name, uint32_t slot)
{
    struct hm_site *site = hm_alloc(1, sizeof *site);
    hm_site_find(cache->table, cache->kind, name, site);
    if (slot != HM_INDEX_END) {
        clear_slot(cache, slot);
    }
    cache->last = nullptr;
    if (site->status == HM_BUSY || !has_name(site, name)) {
        retire_site(cache, site);
        return site;
    }
    if (site->status == HM_OK) {
        if (slot == HM_INDEX_END) {
            slot = take_oldest_slot(cache);
        }
        cache->sites[slot] = site;
        hm_index_add(&cache->index, hash_name(name), slot);
        cache->last = site;
    } else {
        retire_site(cache, cache->unknown);
        cache->unknown = site;
    }
    return site;
}

/* Not inline, so that a repeated lookup does not pay for the stack frame. */
[[gnu::noinline]] static struct hm_site *find_other_site(struct hm_site_cache *cache,
                                                         struct hm_bytes name, uint64_t generation)
{
    const uint32_t slot =
        HM_INDEX_FIND(&cache->index, hash_name(name), at, has_name(cache->sites[at], name));
    struct hm_site *site = slot == HM_INDEX_END ? nullptr : cache->sites[slot];
    /* Most changes of the table are those of endpoints, and leave the rules as they are. */
    if (site && (site->generation == generation || hm_site_refresh(cache->table, site))) {
        cache->last = site;
        return site;
    }
    return load_site(cache, name, slot);
}

const struct hm_site *hm_site_cache_find(struct hm_site_cache *cache, struct hm_bytes name)
{
    const uint64_t generation = hm_table_generation(cache->table);
    if (is_current(cache->last, name, generation)) {
        return cache->last;
    }
    if (is_current(cache->unknown, name, generation)) {
        return cache->unknown;
    }
    return find_other_site(cache, name, generation);
}

void hm_site_cache_collect(struct hm_site_cache *cache)
{
    for (size_t i = 0; i < cache->retired_count; i++) {
        hm_site_fini(cache->retired[i]);
        hm_free(cache->retired[i]);
    }
    hm_free(cache->retired);
    cache->retired = nullptr;
    cache->retired_count = 0;
}

void hm_site_cache_fini(struct hm_site_cache *cache)
{
    for (size_t slot = 0; slot < HM_CACHED_SITES_MAX; slot++) {
        retire_site(cache, cache->sites[slot]);
    }
    retire_site(cache, cache->unknown);
    hm_site_cache_collect(cache);
    hm_index_fini(&cache->index);
    *cache = (struct hm_site_cache){};
}
