#include "core/node/catalog/lost_sites.h"

#include "core/state/declared_sites.h"
#include "core/state/outage_records.h"

#include <hivemind/module.h>

#include <strings.h>

#define FAILED_HOSTS_MAX 1024u

static int compare_sites(const void *left, const void *right)
{
    const struct hm_lost_site *a = left;
    const struct hm_lost_site *b = right;
    int order = strcasecmp(a->service.text, b->service.text);
    return order ? order : hm_bytes_compare(a->vhost, b->vhost);
}

static uint32_t slot_of(uint64_t log_index)
{
    return (uint32_t)(log_index % INT32_MAX);
}

static void build_index(struct hm_lost_sites *lost, const struct hm_records *records)
{
    struct hm_range range = hm_records_range(records, HM_SCOPE_RESERVED);
    for (size_t i = range.first; i < range.end; i++) {
        const struct hm_record *record = records->items[i];
        struct hm_vacant_vhost reserved;
        if (hm_site_is_lost(records, record->key) &&
            hm_view_read_reserved(record->value, &reserved)) {
            uint64_t hash = hm_hash(record->index, record->key);
            HM_APPEND(lost->items, lost->count) = (struct hm_lost_site){
                .service = reserved.service,
                .vhost = hm_arena_copy(&lost->arena, record->key),
                .host = reserved.host,
                .index = record->index,
                .is_forgotten = hm_lost_site_is_dismissed(records, record->key) ||
                                HM_INDEX_FIND(&lost->forgotten, hash, slot,
                                              slot == slot_of(record->index)) != HM_INDEX_END};
        }
    }
    HM_SORT(lost->items, lost->count, compare_sites);
    lost->is_built = true;
}

struct hm_lost_site_list hm_lost_sites_find(struct hm_lost_sites *lost, const struct hm_view *view,
                                            const struct hm_name *service)
{
    if (!lost->is_built) {
        build_index(lost, &view->records);
    }
    size_t first =
        HM_SEARCH(lost->count, at, strcasecmp(lost->items[at].service.text, service->text) < 0);
    size_t end = first;
    while (end < lost->count && hm_name_equal_nocase(&lost->items[end].service, service)) {
        end++;
    }
    return (struct hm_lost_site_list){end > first ? &lost->items[first] : NULL, end - first};
}

void hm_lost_sites_invalidate(struct hm_lost_sites *lost)
{
    hm_free(lost->items);
    hm_arena_clear(&lost->arena);
    lost->items = NULL;
    lost->count = 0;
    lost->is_built = false;
}

void hm_lost_sites_note_host(struct hm_lost_sites *lost, const struct hm_id *id,
                             const struct hm_name *name)
{
    const struct hm_named_host host = {*id, *name};
    if (lost->host_count < FAILED_HOSTS_MAX) {
        HM_APPEND(lost->hosts, lost->host_count) = host;
    } else {
        lost->hosts[lost->oldest_host] = host;
        lost->oldest_host = (lost->oldest_host + 1) % FAILED_HOSTS_MAX;
    }
}

/* Returns the id of the latest failed host with this name, or NULL. */
static const struct hm_id *find_host(const struct hm_lost_sites *lost, const struct hm_name *name)
{
    for (size_t i = lost->host_count; i > 0; i--) {
        const struct hm_named_host *host =
            &lost->hosts[(lost->oldest_host + i - 1) % lost->host_count];
        if (hm_name_equal_nocase(&host->name, name)) {
            return &host->id;
        }
    }
    return NULL;
}

void hm_lost_sites_forget(struct hm_lost_sites *lost, const struct hm_view *view,
                          const struct hm_name *name)
{
    if (!lost->is_built) {
        build_index(lost, &view->records);
    }
    const struct hm_id *host = find_host(lost, name);
    hm_index_clear(&lost->forgotten); /* drops the reservations that have ended */
    HM_EACH(lost->items, lost->count, site) {
        site->is_forgotten |=
            hm_name_equal_nocase(&site->service, name) || (host && hm_id_equal(host, &site->host));
        if (site->is_forgotten) {
            hm_index_add(&lost->forgotten, hm_hash(site->index, site->vhost), slot_of(site->index));
        }
    }
}

void hm_lost_sites_fini(struct hm_lost_sites *lost)
{
    hm_free(lost->items);
    hm_free(lost->hosts);
    hm_index_fini(&lost->forgotten);
    hm_arena_fini(&lost->arena);
}
