#include "ngx_hivemind/routing/guard_lookup.h"

#include <string.h>

/* Returns false if the table has changed during the copy, or if the guards do not fit. */
static bool copy_guards(const struct hm_table *table, const struct hm_name *service,
                        struct hm_guard_lookup *lookup)
{
    struct hm_table_reader reading;
    struct hm_route_key key;
    struct hm_route route;
    if (!hm_table_begin(table, &reading)) {
        return false;
    }
    lookup->size = 0;
    if (hm_route_key_set(&key, HM_ROUTE_SERVICE, hm_name_bytes(service)) &&
        hm_table_find(&reading, &key, &route)) {
        const struct hm_bytes guards = hm_route_guards(&route);
        if (guards.size > sizeof lookup->text) {
            return false;
        }
        memcpy(lookup->text, guards.data, guards.size);
        lookup->size = guards.size;
    }
    return hm_table_end(&reading);
}

struct hm_bytes hm_guard_lookup_find(const struct hm_table *table, const struct hm_name *service,
                                     struct hm_guard_lookup *lookup)
{
    uint64_t generation = hm_table_generation(table); /* must be read before the table */
    bool is_current = service->size && lookup->generation == generation &&
                      hm_name_equal(&lookup->service, service);
    for (int i = 0; i < HM_TABLE_ATTEMPTS && !is_current; i++) {
        is_current = copy_guards(table, service, lookup);
    }
    if (!is_current) {
        lookup->service = (struct hm_name){};
        return hm_bytes_of_text(HM_GUARDS_CLOSED);
    }
    lookup->service = *service;
    lookup->generation = generation;
    return (struct hm_bytes){lookup->text, lookup->size};
}
