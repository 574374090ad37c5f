#include "core/node/catalog/host_table.h"

#include "core/base/hash.h"
#include "core/node/catalog/instances.h"

#include <string.h>

#define PREFETCH_STEP    4u /* items between two stages of prefetch_items() */
#define CACHE_LINE_BYTES 64u

struct hm_catalog_entry *hm_host_table_find(const struct hm_catalog_entries *entries,
                                            const struct hm_id *id)
{
    uint32_t at = HM_INDEX_FIND(&entries->by_id, hm_hash_id(0, id), slot,
                                hm_id_equal(&entries->items[slot]->host.id, id));
    return at == HM_INDEX_END ? NULL : entries->items[at];
}

struct hm_catalog_entry *hm_host_table_next_named(const struct hm_catalog_entries *entries,
                                                  const struct hm_name *name, size_t *cursor)
{
    uint64_t hash = hm_hash_name_nocase(name);
    for (uint32_t at; (at = hm_index_next(&entries->by_name, hash, cursor)) != HM_INDEX_END;) {
        if (hm_name_equal_nocase(&entries->items[at]->host.name, name)) {
            return entries->items[at];
        }
    }
    return NULL;
}

struct hm_catalog_entry *hm_host_table_named(const struct hm_catalog_entries *entries,
                                             const struct hm_name *name)
{
    struct hm_catalog_entry *found = NULL;
    struct hm_catalog_entry *entry;
    for (size_t cursor = 0; (entry = hm_host_table_next_named(entries, name, &cursor));) {
        if (!found || hm_id_compare(&entry->host.id, &found->host.id) < 0) {
            found = entry;
        }
    }
    return found;
}

struct hm_catalog_entry *hm_host_table_next(const struct hm_catalog_entries *entries,
                                            size_t *cursor)
{
    while (*cursor < entries->count) {
        struct hm_catalog_entry *entry = entries->items[(*cursor)++];
        if (entry) {
            return entry;
        }
    }
    return NULL;
}

struct hm_catalog_entry *hm_host_table_add(struct hm_catalog_entries *entries,
                                           const struct hm_id *id)
{
    size_t slot = entries->first_free;
    while (slot < entries->count && entries->items[slot]) {
        slot++;
    }
    if (slot == entries->count) {
        entries->items = hm_grow(entries->items, entries->count, sizeof *entries->items);
        entries->count++;
    }
    struct hm_catalog_entry *entry = hm_alloc(1, sizeof *entry);
    entry->host.id = *id;
    entry->slot = (uint32_t)slot;
    entries->items[slot] = entry;
    entries->first_free = slot + 1;
    hm_index_add(&entries->by_id, hm_hash_id(0, id), entry->slot);
    return entry;
}

static void free_entry(struct hm_catalog_entry *entry)
{
    hm_packed_config_fini(&entry->held);
    hm_free(entry->roles);
    hm_free(entry);
}

void hm_host_table_remove(struct hm_catalog_entries *entries, struct hm_catalog_entry *entry)
{
    hm_index_remove(&entries->by_id, hm_hash_id(0, &entry->host.id), entry->slot);
    entries->items[entry->slot] = NULL;
    entries->first_free = hm_min(entries->first_free, entry->slot);
    free_entry(entry);
}

void hm_host_table_reindex(struct hm_catalog_entries *entries, struct hm_catalog_entry *entry,
                           const struct hm_catalog_host *before)
{
    if (before->config) {
        hm_index_remove(&entries->by_name, hm_hash_name_nocase(&before->name), entry->slot);
    }
    if (entry->host.config) {
        hm_index_add(&entries->by_name, hm_hash_name_nocase(&entry->host.name), entry->slot);
    }
    hm_service_index_update(&entries->service_index, &entry->host, before);
}

static const struct hm_service *service_of(const struct hm_indexed_instance *item)
{
    return &item->host->config->services[item->position];
}

/* Prefetches the data of the items that follow item `i`. Each host is a separate allocation, so
 * a walk over thousands of instances would otherwise spend most of its time on cache misses. Each
 * stage reads only what an earlier stage has fetched. Without inlining, gcc removes the call,
 * because the function has no visible effect. */
static inline __attribute__((always_inline)) void
prefetch_items(const struct hm_indexed_service *offer, size_t i)
{
    if (i + 3 * PREFETCH_STEP >= offer->count) {
        return;
    }
    const struct hm_catalog_host *host = offer->items[i + 3 * PREFETCH_STEP].host;
    /* The host is the first field of its entry, and its config follows. */
    for (size_t at = 0; at < offsetof(struct hm_catalog_entry, pushed); at += CACHE_LINE_BYTES) {
        __builtin_prefetch((const char *)host + at);
    }
    const struct hm_service *service = service_of(&offer->items[i + 2 * PREFETCH_STEP]);
    __builtin_prefetch(service);
    __builtin_prefetch(&service->port);
    __builtin_prefetch(&service->draining);
    __builtin_prefetch(service_of(&offer->items[i + PREFETCH_STEP])->tags);
}

void hm_host_table_instances(const struct hm_catalog_entries *entries,
                             const struct hm_name *service, const struct hm_addr *own,
                             hm_catalog_visit_instance *each, void *context)
{
    const struct hm_indexed_service *offer =
        hm_service_index_find(&entries->service_index, service);
    for (size_t i = 0; offer && i < offer->count; i++) {
        prefetch_items(offer, i);
        hm_catalog_instances_of(offer->items[i].host, service_of(&offer->items[i]), own, each,
                                context);
    }
}

void hm_host_table_announced_instances(const struct hm_catalog_entries *entries,
                                       const struct hm_name *service, const struct hm_name *host,
                                       const struct hm_addr *own, hm_catalog_visit_instance *each,
                                       void *context)
{
    const struct hm_indexed_service *offer =
        hm_service_index_find(&entries->service_index, service);
    if (!offer) {
        return;
    }
    const struct hm_indexed_instance *items = offer->items;
    size_t i = HM_SEARCH(offer->count, at, strcmp(items[at].host->name.text, host->text) < 0);
    for (; i < offer->count && hm_name_equal(&items[i].host->name, host); i++) {
        hm_catalog_instances_of(items[i].host, service_of(&items[i]), own, each, context);
    }
}

void hm_host_table_instances_of(const struct hm_catalog_entries *entries,
                                const struct hm_name *host, const struct hm_addr *own,
                                hm_catalog_visit_instance *each, void *context)
{
    const struct hm_catalog_entry *entry = hm_host_table_named(entries, host);
    for (uint32_t i = 0; entry && i < entry->host.config->services_count; i++) {
        hm_catalog_instances_of(&entry->host, &entry->host.config->services[i], own, each, context);
    }
}

void hm_host_table_fini(struct hm_catalog_entries *entries)
{
    struct hm_catalog_entry *entry;
    for (size_t cursor = 0; (entry = hm_host_table_next(entries, &cursor));) {
        free_entry(entry);
    }
    hm_free(entries->items);
    hm_index_fini(&entries->by_id);
    hm_index_fini(&entries->by_name);
    hm_service_index_fini(&entries->service_index);
    *entries = (struct hm_catalog_entries){0};
}
