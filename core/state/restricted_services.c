#include "core/state/restricted_services.h"

#include "core/base/memory.h"
#include "core/base/search.h"
#include "core/state/declared_sites.h"
#include "core/state/retained_rules.h"
#include "core/state/view.h"

#include <hivemind/module.h>

static void add_service(struct hm_restricted_services *set, const struct hm_name *service)
{
    const struct hm_name lower = hm_name_lower(service);
    HM_APPEND(set->names, set->count) = hm_arena_copy(&set->arena, hm_name_bytes(&lower));
}

static void add_owner(struct hm_restricted_services *set, const struct hm_records *records,
                      struct hm_bytes site)
{
    const struct hm_record *grant = hm_records_of(records, HM_SCOPE_VHOSTS, site);
    struct hm_name owner;
    if (grant && hm_name_set(&owner, (const char *)grant->value.data, grant->value.size)) {
        add_service(set, &owner);
        return;
    }
    const struct hm_record *reservation = hm_records_of(records, HM_SCOPE_RESERVED, site);
    struct hm_vacant_vhost reserved;
    if (reservation && hm_view_read_reserved(reservation->value, &reserved)) {
        add_service(set, &reserved.service);
    }
}

static void add_exclusive_services(struct hm_restricted_services *set,
                                   const struct hm_records *records)
{
    struct hm_range uses = hm_records_range(records, HM_SCOPE_SITE_USES);
    struct hm_name previous = {0};
    for (size_t i = uses.first; i < uses.end; i++) {
        /* The records of a service are adjacent. */
        const struct hm_name service = hm_site_use_service(records->items[i]->key);
        if (!hm_name_equal(&service, &previous) && hm_service_is_exclusive(records, &service)) {
            add_service(set, &service);
        }
        previous = service;
    }
}

void hm_restricted_services_add(struct hm_restricted_services *set,
                                const struct hm_records *records)
{
    struct hm_range stored = hm_records_range(records, HM_SCOPE_VHOST_ALLOWLISTS);
    for (size_t i = stored.first; i < stored.end; i++) {
        add_owner(set, records, records->items[i]->key);
    }
    struct hm_range retained = hm_records_range(records, HM_SCOPE_RETAINED_RULES);
    for (size_t i = retained.first; i < retained.end; i++) {
        if (hm_retained_has_allowlist(records->items[i]->value)) {
            struct hm_retained_key key = hm_retained_key_parse(records->items[i]->key);
            add_service(set, &key.service);
        }
    }
    add_exclusive_services(set, records);
    set->count = hm_bytes_sort_unique(set->names, set->count);
}

bool hm_restricted_services_have(const struct hm_restricted_services *set,
                                 const struct hm_name *service)
{
    const struct hm_name lower = hm_name_lower(service);
    const struct hm_bytes name = hm_name_bytes(&lower);
    size_t i = HM_SEARCH(set->count, at, hm_bytes_compare(set->names[at], name) < 0);
    return i < set->count && hm_bytes_equal(set->names[i], name);
}

bool hm_restricted_services_equal(const struct hm_restricted_services *a,
                                  const struct hm_restricted_services *b)
{
    return a->count == b->count &&
           !HM_FIND(a->names, a->count, name, !hm_bytes_equal(*name, b->names[name - a->names]));
}

void hm_restricted_services_fini(struct hm_restricted_services *set)
{
    hm_free(set->names);
    hm_arena_fini(&set->arena);
    *set = (struct hm_restricted_services){0};
}
