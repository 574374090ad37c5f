#include "core/state/sites/declared_guards.h"

#include "core/base/hash.h"
#include "core/state/sites/declared_sites.h"

struct hm_cached_guards {
    struct hm_name service;
    struct hm_buf text;
};

struct site_list {
    struct hm_site_declaration *items;
    size_t count;
    struct hm_arena arena;
};

/* Omits a site with the same rules as its predecessor, as sites from a template have. */
static void add_sites(const struct hm_records *records, const struct hm_name *service,
                      enum hm_site_use use, struct site_list *sites)
{
    const struct hm_range uses = hm_site_uses_of(records, service, use);
    struct hm_bytes last_rules = {};
    for (size_t i = uses.first; i < uses.end; i++) {
        const struct hm_record *record =
            hm_records_of(records, HM_SCOPE_SITES, hm_site_use_name(records->items[i]->key));
        const struct hm_bytes rules = record ? hm_declared_name_peek_rules(record) : last_rules;
        if (!record || (rules.size && hm_bytes_equal(rules, last_rules))) {
            continue;
        }
        last_rules = rules;
        struct hm_site_declaration site = hm_declared_name_read(record, &sites->arena).site;
        if (site.service.size == 0) { /* an invalid record, which denies all clients */
            site.service = *service;
        }
        if (use == HM_SITE_USE_SITE || !hm_name_equal_nocase(&site.service, service)) {
            HM_APPEND(sites->items, sites->count) = site;
        }
    }
}

void hm_declared_guards_write(const struct hm_records *records, const struct hm_name *service,
                              struct hm_buf *out)
{
    struct site_list sites = {};
    add_sites(records, service, HM_SITE_USE_SITE, &sites);
    add_sites(records, service, HM_SITE_USE_ROUTE, &sites);
    hm_guards_write(sites.items, sites.count, service, out);
    hm_free(sites.items);
    hm_arena_fini(&sites.arena);
}

struct hm_bytes hm_guard_cache_find(struct hm_guard_cache *cache, const struct hm_records *records,
                                    const struct hm_name *service)
{
    uint64_t hash = hm_hash_name_nocase(service);
    uint32_t slot = HM_INDEX_FIND(&cache->by_service, hash, at,
                                  hm_name_equal_nocase(&cache->items[at].service, service));
    if (slot != HM_INDEX_END) {
        return hm_buf_view(&cache->items[slot].text);
    }
    if (!hm_service_is_declared(records, service)) {
        return (struct hm_bytes){}; /* so that only declarations make the cache grow */
    }
    struct hm_cached_guards guards = {.service = *service};
    hm_declared_guards_write(records, service, &guards.text);
    hm_index_add(&cache->by_service, hash, (uint32_t)cache->count);
    HM_APPEND(cache->items, cache->count) = guards;
    return hm_buf_view(&guards.text);
}

void hm_guard_cache_fini(struct hm_guard_cache *cache)
{
    HM_EACH(cache->items, cache->count, guards) {
        hm_buf_fini(&guards->text);
    }
    hm_free(cache->items);
    hm_index_fini(&cache->by_service);
    *cache = (struct hm_guard_cache){};
}
