#include "core/node/catalog/lost_sites.h"

#include "core/state/outages/outage_records.h"
#include "core/state/sites/declared_sites.h"

#include <hivemind/module.h>

#include <strings.h>

static int compare_sites(const void *left, const void *right)
{
    const struct hm_lost_site *a = left;
    const struct hm_lost_site *b = right;
    int order = strcasecmp(a->service.text, b->service.text);
    return order ? order : hm_bytes_compare(a->vhost, b->vhost);
}

static void build_index(struct hm_lost_sites *lost, const struct hm_records *records)
{
    struct hm_range range = hm_records_range(records, HM_SCOPE_RESERVED);
    for (size_t i = range.first; i < range.end; i++) {
        const struct hm_record *record = records->items[i];
        struct hm_vacant_vhost reserved;
        if (hm_site_is_lost(records, record->key) &&
            hm_view_read_reserved(record->value, &reserved)) {
            HM_APPEND(lost->items, lost->count) = (struct hm_lost_site){
                .service = reserved.service,
                .vhost = hm_arena_copy(&lost->arena, record->key),
                .is_forgotten = hm_lost_site_is_dismissed(records, record->key)};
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

void hm_lost_sites_fini(struct hm_lost_sites *lost)
{
    hm_free(lost->items);
    hm_arena_fini(&lost->arena);
}
