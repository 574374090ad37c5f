#include "dns_processor/adapter/consul_names.h"

#define CHANGES_MAX 128u

/* Returns true if all live servers of the zone enable Consul names. Failed servers cannot block
 * this, because they may never return. */
static bool all_servers_enable(const struct hm_records *records, const char *zone)
{
    HM_LOCAL(hm_arena, arena);
    size_t count;
    const struct hm_dns_zone_server *zone_servers =
        hm_dns_zone_servers(records, zone, &arena, &count);
    bool some = false;
    bool all = true;
    HM_EACH(zone_servers, count, server) {
        bool says =
            server->counts && hm_dns_record_find(records, HM_DNS_SCOPE_CONSUL, server->key) != NULL;
        some = some || says;
        all = all && (says || !server->counts || server->failed);
    }
    return some && all;
}

bool hm_dns_consul_reload(struct hm_dns_zones *zones, const struct hm_records *records,
                          struct hm_bytes name)
{
    struct hm_dns_walk walk = hm_dns_walk(records, HM_DNS_SCOPE_CONSUL, NULL);
    bool some = hm_dns_walk_next(&walk, NULL) != NULL;
    bool changed = false;
    struct hm_dns_configured_zone *first =
        name.size ? hm_dns_zones_find(zones, name) : zones->items;
    size_t count = name.size ? first != NULL : zones->count;
    HM_EACH(first, count, zone) {
        bool consul = some && all_servers_enable(records, zone->name);
        changed = changed || consul != zone->consul;
        zone->consul = consul;
    }
    return changed;
}

bool hm_dns_consul_write(const struct hm_records *records, const struct hm_dns_self *self,
                         const struct hm_dns_zones *zones, struct hm_arena *arena,
                         struct hm_module_write *out)
{
    struct hm_name node = hm_name_lower(self->name);
    struct hm_dns_walk walk = hm_dns_walk(records, HM_DNS_SCOPE_CONSUL, NULL);
    struct hm_bytes record_key;
    *out = hm_dns_write_new(arena, CHANGES_MAX);
    for (size_t i = 0; i < zones->count && out->changes_count + 2 <= CHANGES_MAX; i++) {
        const struct hm_dns_configured_zone *zone = &zones->items[i];
        struct hm_bytes key = hm_dns_zone_key(arena, zone->name, hm_name_bytes(&node));
        const struct hm_module_record *named = hm_dns_record_find(records, HM_DNS_SCOPE_NAMED, key);
        bool says = hm_dns_record_find(records, HM_DNS_SCOPE_CONSUL, key) != NULL;
        if (named && says != zone->wants_consul) {
            hm_dns_write_change(out, HM_DNS_SCOPE_CONSUL, key, zone->wants_consul,
                                (struct hm_bytes){0});
            hm_dns_write_change(out, HM_DNS_SCOPE_NAMED, key, true, named->value);
            hm_dns_write_if(out, HM_DNS_SCOPE_NAMED, key, named->index);
        }
    }
    /* Remove records of nodes that do not serve the zone any more. */
    while (out->changes_count < CHANGES_MAX && hm_dns_walk_next(&walk, &record_key)) {
        if (!hm_dns_record_find(records, HM_DNS_SCOPE_NAMED, record_key)) {
            hm_dns_write_change(out, HM_DNS_SCOPE_CONSUL, record_key, false, (struct hm_bytes){0});
        }
    }
    return out->changes_count > 0;
}
