#include "dns_processor/role/zones/zone_servers.h"

#include "dns_processor/role/subsystems.h"
#include "dns_processor/role/zones/configured_zones.h"
#include "dns_processor/settings/zone_settings.h"

#include <stdio.h>
#include <string.h>

#define ROLE        "dns"
#define ROLE_HOST   "host"
#define CHANGES_MAX 128u
/* Same as for the root zone, so that the NS response with glue fits into one datagram.
 * Additional DNS nodes do not change the zones. */
#define NAMESERVERS_MAX 13

/* ---- servers of a zone ---- */

/* Reads the address and roles of a node from its consumer record. */
static struct hm_dns_zone_server look_up(const struct hm_records *records, struct hm_bytes key,
                                         struct hm_bytes node)
{
    struct hm_dns_zone_server zone_server = {.key = key, .node = node};
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    const struct hm_module_record *record = hm_dns_record_find(records, HM_SCOPE_CONSUMERS, node);
    zone_server.consumer = record ? record->index : 0;
    if (record &&
        hm_message_decode_only(record->value, HM_MSG_consumer, &arena, &message) == HM_OK) {
        const struct hm_consumer *consumer = &message.consumer;
        zone_server.failed = consumer->failed;
        zone_server.addr = consumer->addr;
        zone_server.counts =
            HM_FIND(consumer->roles, consumer->roles_count, role, hm_name_is(&role->name, ROLE));
        zone_server.is_host = HM_FIND(consumer->roles, consumer->roles_count, role,
                                      hm_name_is(&role->name, ROLE_HOST));
    }
    return zone_server;
}

const struct hm_dns_zone_server *hm_dns_zone_servers(const struct hm_records *records,
                                                     const char *zone, struct hm_arena *arena,
                                                     size_t *count)
{
    *count = hm_dns_record_count(records, HM_DNS_SCOPE_NAMED, zone);
    struct hm_dns_zone_server *zone_servers = hm_arena_alloc(arena, *count, sizeof *zone_servers);
    struct hm_dns_walk walk = hm_dns_walk(records, HM_DNS_SCOPE_NAMED, zone);
    for (size_t i = 0; i < *count; i++) {
        struct hm_bytes node;
        struct hm_zone_listen listen;
        const struct hm_module_record *record = hm_dns_walk_next(&walk, &node);
        zone_servers[i] = look_up(records, record->key, node);
        if (hm_zone_listen_read(record->value, arena, &listen)) {
            zone_servers[i].addresses = listen.addresses;
            zone_servers[i].address_count = listen.addresses_count;
        }
    }
    return zone_servers;
}

struct hm_bytes *hm_dns_live_servers(const struct hm_records *records, size_t *count)
{
    struct hm_dns_walk walk = hm_dns_walk(records, HM_SCOPE_CONSUMERS, NULL);
    struct hm_bytes *nodes = NULL;
    *count = 0;
    for (struct hm_bytes node; hm_dns_walk_next(&walk, &node);) {
        struct hm_dns_zone_server server = look_up(records, node, node);
        if (server.counts && !server.failed) {
            HM_APPEND(nodes, *count) = node;
        }
    }
    return nodes;
}

/* ---- NS records ---- */

struct nameservers {
    struct hm_dns_nameserver *list;
    size_t count;
    struct hm_arena arena;
};

/* Adds a name server called NAME TAIL ZONE. */
static void add_nameserver(struct nameservers *servers, struct hm_bytes name, const char *tail,
                           const char *zone, const struct hm_addr *addresses, size_t count)
{
    size_t size = name.size + strlen(tail) + strlen(zone) + 2;
    char *text = hm_arena_alloc(&servers->arena, size, 1);
    (void)snprintf(text, size, "%.*s%s%s.", HM_TEXT(name), tail, zone);
    HM_APPEND(servers->list, servers->count) = (struct hm_dns_nameserver){text, addresses, count};
}

/* Adds a DNS node as a name server. Its name is below host.ZONE, where virtual hosts are not
 * allowed, and differs from the host's name, which has the addresses of its services. Addresses
 * with a narrower scope than the node's address are omitted, because elsewhere they would refer
 * to another machine. */
static void add_zone_server(const struct hm_dns_zone_server *zone_server, const char *zone,
                            struct nameservers *servers)
{
    struct hm_addr *addresses =
        hm_arena_alloc(&servers->arena, zone_server->address_count + 1, sizeof *addresses);
    size_t count = 0;
    for (size_t i = 0; i < zone_server->address_count; i++) {
        if (hm_addr_reach(&zone_server->addresses[i]) >= hm_addr_reach(&zone_server->addr)) {
            addresses[count++] = zone_server->addresses[i];
        }
    }
    const char *tail = count && zone_server->is_host ? ".ns.host." : ".host.";
    if (count == 0) {
        addresses[count++] = zone_server->addr;
    }
    add_nameserver(servers, zone_server->node, tail, zone, addresses, count);
}

/* Adds the DNS nodes that serve the zone, ordered by name. Failed ones are only used if there is
 * no live one, because they may not return. */
static void add_name_servers(const struct hm_dns *dns, const char *zone,
                             struct nameservers *servers)
{
    HM_LOCAL(hm_arena, arena);
    size_t count;
    const struct hm_dns_zone_server *zone_servers =
        hm_dns_zone_servers(hm_module_records(dns->ctx), zone, &arena, &count);
    for (int failed = 0; failed <= 1 && servers->count == 0; failed++) {
        for (size_t i = 0; i < count && servers->count < NAMESERVERS_MAX; i++) {
            if (zone_servers[i].counts && zone_servers[i].failed == (failed == 1)) {
                add_zone_server(&zone_servers[i], zone, servers);
            }
        }
    }
}

void hm_dns_set_nameservers(const struct hm_dns *dns, struct hm_dns_build *build, size_t index,
                            const struct hm_dns_zone_settings *zone)
{
    struct nameservers servers = {0};
    HM_LOCAL(hm_buf, error);
    HM_EACH(zone->settings.nameservers, zone->settings.nameservers_count, server) {
        add_nameserver(&servers, server->name, "", "", server->addresses, server->addresses_count);
    }
    if (servers.count == 0) {
        add_name_servers(dns, zone->name, &servers);
    }
    if (hm_dns_build_nameservers(build, index, servers.list, servers.count, &error) != HM_OK) {
        hm_module_log(dns->ctx, HM_LOG_ERROR, "invalid nameservers", "zone=%s reason=\"%.*s\"",
                      zone->name, HM_TEXT(error));
    }
    hm_free(servers.list);
    hm_arena_fini(&servers.arena);
}

/* ---- writes ---- */

/* Encodes the value of this node's record in `arena`. An empty value means the node's address. */
static struct hm_bytes value_of(const struct hm_dns_self *self, struct hm_arena *arena)
{
    HM_LOCAL(hm_buf, encoded);
    if (self->address_count == 0) {
        return (struct hm_bytes){0};
    }
    hm_zone_listen_write(
        &(struct hm_zone_listen){self->addresses,
                                 (uint32_t)hm_min(self->address_count, HM_ZONE_ADDRESSES_MAX)},
        &encoded);
    return hm_arena_copy(arena, hm_buf_view(&encoded));
}

bool hm_dns_zone_servers_add(const struct hm_records *records, const char *zone,
                             const struct hm_dns_self *self, struct hm_arena *arena,
                             struct hm_module_write *out)
{
    struct hm_name node = hm_name_lower(self->name);
    struct hm_bytes key = hm_dns_zone_key(arena, zone, hm_name_bytes(&node));
    struct hm_bytes value = value_of(self, arena);
    const struct hm_module_record *record = hm_dns_record_find(records, HM_DNS_SCOPE_NAMED, key);
    if (record && hm_bytes_equal(record->value, value)) {
        return false;
    }
    hm_dns_write_change(out, HM_DNS_SCOPE_NAMED, key, true, value);
    return true;
}

/* Adds the records of this node, on condition that the zone still exists. A zone that was deleted
 * meanwhile has to be created first. */
static void add_local_records(const struct hm_records *records, const struct hm_dns_self *self,
                              const struct hm_dns_zones *zones, struct hm_arena *arena,
                              struct hm_module_write *out)
{
    for (size_t i = 0; i < zones->count && out->changes_count < CHANGES_MAX; i++) {
        const struct hm_dns_configured_zone *zone = &zones->items[i];
        if (zone->index && hm_dns_zone_servers_add(records, zone->name, self, arena, out)) {
            hm_dns_write_if(out, HM_DNS_SCOPE_ZONES, hm_bytes_of_text(zone->name), zone->index);
        }
    }
}

static void remove_server(const struct hm_records *records, const struct hm_dns_self *self,
                          const struct hm_dns_zones *zones, struct hm_module_write *out)
{
    struct hm_name node = hm_name_lower(self->name);
    struct hm_bytes own = hm_name_bytes(&node);
    struct hm_dns_walk walk = hm_dns_walk(records, HM_DNS_SCOPE_NAMED, NULL);
    struct hm_bytes key;
    while (out->changes_count < CHANGES_MAX && hm_dns_walk_next(&walk, &key)) {
        bool is_own = hm_bytes_equal(hm_dns_key_tail(key), own);
        struct hm_dns_zone_server zone_server = {0};
        if (!is_own) {
            zone_server = look_up(records, key, hm_dns_key_tail(key));
        }
        if (is_own ? hm_dns_zones_find(zones, hm_dns_key_zone(key)) != NULL : zone_server.counts) {
            continue;
        }
        hm_dns_write_change(out, HM_DNS_SCOPE_NAMED, key, false, (struct hm_bytes){0});
        if (!is_own) {
            hm_dns_write_if(out, HM_SCOPE_CONSUMERS, zone_server.node, zone_server.consumer);
        }
    }
}

bool hm_dns_zone_servers_write(const struct hm_records *records, const struct hm_dns_self *self,
                               const struct hm_dns_zones *zones, struct hm_arena *arena,
                               struct hm_module_write *out)
{
    *out = hm_dns_write_new(arena, CHANGES_MAX);
    add_local_records(records, self, zones, arena, out);
    remove_server(records, self, zones, out);
    return out->changes_count > 0;
}
