#include "dns_processor/adapter/record_synthesis.h"

#include "core/private_api/site_calls.h"
#include "core/sites/site_declaration.h"
#include "dns_processor/adapter/consul_names.h"
#include "dns_processor/adapter/role_records.h"
#include "dns_processor/role/subsystems.h"

#include <hivemind/sites.h>

#include <string.h>

/* Returns the zones that `synthesis` builds. Valid until the configuration changes. */
static struct hm_dns_zones zones_of(const struct hm_dns_synthesis *synthesis)
{
    struct hm_dns_zones zones = synthesis->dns->zones;
    if (synthesis->only_zone) {
        zones = (struct hm_dns_zones){
            .items = hm_dns_zones_find(&zones, hm_bytes_of_text(synthesis->only_zone)), .count = 1};
        HM_ASSERT(zones.items);
    }
    return zones;
}

bool hm_dns_synthesis_delegates(struct hm_dns_synthesis *synthesis)
{
    struct hm_dns_zones zones = zones_of(synthesis);
    synthesis->delegations.view = synthesis->only_zone ? &synthesis->view : NULL;
    return hm_dns_delegations_reload(&synthesis->delegations, &zones, synthesis->dns->ctx);
}

void hm_dns_synthesis_begin(struct hm_dns_synthesis *synthesis, struct hm_dns_zone_config *zones,
                            size_t count)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_zone_config *configs =
        hm_dns_delegations_configs(&synthesis->delegations, zones, count, &arena);
    count += synthesis->delegations.count;
    HM_DNS_CALL_SUBSYSTEMS(add_ds_keys, synthesis->dns, configs, count, &arena)
    for (size_t i = 0; i < count; i++) {
        configs[i].max_ttl = synthesis->max_ttl;
    }
    hm_dns_rebuild_queue_clear(&synthesis->queue);
    hm_dns_pairs_fini(&synthesis->gateways);
    synthesis->gateways = (struct hm_dns_pairs){};
    hm_dns_build_free(synthesis->build);
    synthesis->build =
        hm_dns_build_new(hm_dns_map_new(), synthesis->writer, &synthesis->view, configs, count);
    synthesis->build->queue = &synthesis->queue;
}

/* ---- the queue ---- */

/* Returns true if records are generated for the zone. A secondary zone is served from its image,
 * so it needs generated records only if this node also has a parent zone. */
static bool is_composed(const struct hm_dns_build *build, const struct hm_dns_forward_zone *forward)
{
    return !forward->config.is_secondary || build->created[hm_dns_zone_index(forward->zone)].parent;
}

static void queue_item(struct hm_dns_synthesis *synthesis, enum hm_dns_subject subject,
                       struct hm_bytes text)
{
    hm_dns_rebuild_queue_add(&synthesis->queue,
                             &(struct hm_dns_rebuild_item){subject, false, text});
}

/* Records the gateway of a service. Returns true if the service has or had a gateway. */
static bool update_gateway(struct hm_dns_synthesis *synthesis, const struct hm_name *service)
{
    const struct hm_service_gateway gateway =
        synthesis->view.gateway(synthesis->view.context, service);
    const bool had_gateway =
        hm_dns_pairs_take(&synthesis->gateways, hm_name_bytes(service), &(struct hm_name){});
    if (gateway.host.size) {
        (void)hm_dns_pairs_add(&synthesis->gateways, hm_name_bytes(service), &gateway.host);
    }
    return had_gateway || gateway.host.size;
}

void hm_dns_synthesis_add(struct hm_dns_synthesis *synthesis, enum hm_dns_subject subject,
                          const struct hm_name *name)
{
    if (subject == HM_DNS_SUBJECT_SERVICE) {
        (void)update_gateway(synthesis, name);
    }
    queue_item(synthesis, subject, hm_name_bytes(name));
}

/* Queues the name of a static record, given the tail of its key. */
static void queue_static_name(struct hm_dns_synthesis *synthesis, const char *zone,
                              struct hm_bytes within)
{
    HM_LOCAL(hm_buf, text);
    bool file;
    within = hm_dns_static_tail(within, &file);
    if (!hm_text_is(within, "@")) {
        hm_buf_set(&text, within);
        hm_buf_append_text(&text, ".");
    }
    hm_buf_append_text(&text, zone);
    queue_item(synthesis, HM_DNS_SUBJECT_NAME, hm_buf_view(&text));
}

/* Queues all names of a zone that have static records or records of a role, or appear in its
 * zone file. */
static void queue_static_names(struct hm_dns_synthesis *synthesis, const char *zone)
{
    const struct hm_records *records = hm_module_records(synthesis->dns->ctx);
    struct hm_dns_walk added = hm_dns_walk(records, HM_DNS_SCOPE_RECORDS, zone);
    struct hm_dns_blocks_walk filed;
    struct hm_dns_role_walk roles;
    struct hm_dns_role_record published;
    struct hm_bytes within, value;
    hm_dns_role_walk_begin(&roles, records, zone, (struct hm_bytes){0});
    while (hm_dns_role_walk_next(&roles, &published)) {
        queue_static_name(synthesis, zone, published.name);
    }
    while (hm_dns_walk_next(&added, &within)) {
        queue_static_name(synthesis, zone, within);
    }
    hm_dns_blocks_walk_begin(&filed, records, zone);
    while (hm_dns_blocks_walk_next(&filed, &within, &value)) {
        queue_static_name(synthesis, zone, within);
    }
}

/* Queues names with static records in reverse zones: the name of the record with this key, or
 * all names if `key` is empty. */
static void add_reverse(struct hm_dns_synthesis *synthesis, struct hm_bytes key)
{
    const struct hm_dns_name *zone;
    bool may_be = !key.size || memmem(key.data, key.size, ".arpa ", strlen(".arpa "));
    for (size_t i = 0; may_be && (zone = hm_dns_build_reverse(synthesis->build, i)); i++) {
        struct hm_bytes within;
        const char *text = HM_DNS_NAME_TEXT(zone);
        if (!key.size) {
            queue_static_names(synthesis, text);
        } else if (hm_dns_zone_tail(key, text, &within)) {
            queue_static_name(synthesis, text, within);
        }
    }
}

/* Queues the virtual hosts of a service, or all virtual hosts if `service` is empty. They are one
 * item until their turn comes, so that a burst of changes lists them only once. */
static void add_vhosts_of(struct hm_dns_synthesis *synthesis, struct hm_bytes service)
{
    queue_item(synthesis, HM_DNS_SUBJECT_VHOSTS, service);
}

static void add_vhosts(struct hm_dns_synthesis *synthesis)
{
    add_vhosts_of(synthesis, hm_bytes_of_text(""));
}

/* Queues each name of an item that add_vhosts_of has queued. */
static void expand_vhosts(struct hm_dns_synthesis *synthesis, const struct hm_name *service)
{
    struct hm_dns *dns = synthesis->dns;
    struct hm_bytes key;
    if (service->size) {
        for (uint32_t cursor = 0; hm_dns_pairs_next(&dns->vhosts, service, &cursor, &key);) {
            queue_item(synthesis, HM_DNS_SUBJECT_NAME, key);
        }
        return;
    }
    struct hm_dns_walk walk = hm_dns_walk(hm_module_records(dns->ctx), HM_SCOPE_VHOSTS, NULL);
    while (hm_dns_walk_next(&walk, &key)) {
        queue_item(synthesis, HM_DNS_SUBJECT_NAME, key);
    }
}

/* Sets the name servers of a zone that this node has. */
static void set_servers_of(struct hm_dns_synthesis *synthesis, struct hm_bytes name)
{
    struct hm_dns_zones zones = zones_of(synthesis);
    const struct hm_dns_configured_zone *zone = hm_dns_zones_find(&zones, name);
    size_t i = zone ? (size_t)(zone - zones.items) : 0;
    if (zone && hm_dns_zone_is_served(zone) &&
        is_composed(synthesis->build, &synthesis->build->forward[i])) {
        hm_dns_set_nameservers(synthesis->dns, synthesis->build, i, &zone->committed);
    }
}

/* Queues an update of every zone's name servers, since there may be thousands of zones, and sets
 * the name servers of delegated cluster zones. Delegations from NS records are skipped. */
static void set_servers(struct hm_dns_synthesis *synthesis, const struct hm_dns_zones *zones)
{
    const struct hm_dns_delegations *delegations = &synthesis->delegations;
    for (size_t i = 0; i < zones->count; i++) {
        queue_item(synthesis, HM_DNS_SUBJECT_ZONE, hm_bytes_of_text(zones->items[i].name));
    }
    for (size_t i = 0; i < delegations->count; i++) {
        if (delegations->items[i].index) {
            hm_dns_set_nameservers(synthesis->dns, synthesis->build, zones->count + i,
                                   &delegations->items[i].zone);
        }
    }
}

/* Returns true if the nginx addresses, which virtual hosts resolve to, changed since the last
 * call. */
static bool have_proxies_moved(struct hm_dns_synthesis *synthesis)
{
    const struct hm_dns_targets *proxies = &synthesis->dns->proxies;
    uint64_t before = synthesis->proxies;
    synthesis->proxies = proxies->address_count;
    for (size_t i = 0; i < proxies->address_count; i++) {
        const struct hm_dns_address *proxy = &proxies->addresses[i];
        synthesis->proxies = hm_hash(synthesis->proxies + proxy->unresponsive,
                                     (struct hm_bytes){proxy->addr.ip, sizeof proxy->addr.ip});
        synthesis->proxies =
            hm_hash(synthesis->proxies,
                    (struct hm_bytes){proxy->public_addr.ip, sizeof proxy->public_addr.ip});
    }
    return synthesis->proxies != before;
}

void hm_dns_synthesis_add_others(struct hm_dns_synthesis *synthesis)
{
    struct hm_dns_zones zones = zones_of(synthesis);
    (void)have_proxies_moved(synthesis);
    add_vhosts(synthesis);
    for (size_t i = 0; i < zones.count; i++) {
        if (is_composed(synthesis->build, &synthesis->build->forward[i])) {
            /* One item stands for all static names, since there may be thousands of zones. */
            queue_item(synthesis, HM_DNS_SUBJECT_STATIC, hm_bytes_of_text(zones.items[i].name));
        }
    }
    add_reverse(synthesis, (struct hm_bytes){0});
    set_servers(synthesis, &zones);
}

/* ---- changes ---- */

/* Queues a service, and its virtual hosts if they depend on its instances. Without nginx,
 * virtual hosts resolve to the instances. A zone with the `show` setting contains a virtual host
 * only while it publishes the service. A gateway selects the nginx members. */
static void follow_service(struct hm_dns_synthesis *synthesis, const struct hm_dns_zones *zones,
                           const struct hm_name *name)
{
    struct hm_dns *dns = synthesis->dns;
    struct hm_bytes key;
    hm_dns_rebuild_queue_add(
        &synthesis->queue, &(struct hm_dns_rebuild_item){
                               HM_DNS_SUBJECT_SERVICE, !synthesis->only_zone, hm_name_bytes(name)});
    const bool depends_on_gateway = update_gateway(synthesis, name);
    bool leads = depends_on_gateway || dns->proxies.address_count == 0 ||
                 hm_dns_zones_have_tag_filter(zones);
    if (leads && hm_dns_pairs_next(&dns->vhosts, name, &(uint32_t){0}, &key)) {
        add_vhosts_of(synthesis, hm_name_bytes(name));
    }
    if (hm_name_is(name, HM_SITES_SERVICE)) {
        add_vhosts(synthesis);
    }
}

/* Without nginx, a virtual host resolves to the instances that the declarations select. */
static void follow_site_use(struct hm_dns_synthesis *synthesis, const struct hm_change_note *note)
{
    const struct hm_name service = hm_module_site_change_service(note);
    if (service.size && synthesis->dns->proxies.address_count == 0) {
        add_vhosts_of(synthesis, hm_name_bytes(&service));
    }
}

bool hm_dns_lists_servers(const struct hm_name *scope)
{
    return hm_name_is(scope, HM_SCOPE_CONSUMERS) || hm_name_is(scope, HM_DNS_SCOPE_NAMED) ||
           hm_name_is(scope, HM_DNS_SCOPE_CONSUL);
}

bool hm_dns_is_setting(const struct hm_name *scope)
{
    return hm_name_is(scope, HM_DNS_SCOPE_ZONES) || hm_name_is(scope, HM_DNS_SCOPE_OPTIONS) ||
           hm_name_is(scope, HM_DNS_SCOPE_CONSUL);
}

/* Handles a change of zone servers or nginx members. Returns true if delegations changed, or if
 * Consul names were enabled or disabled for a zone. */
static bool follow_consumers(struct hm_dns_synthesis *synthesis, const struct hm_dns_zones *zones)
{
    bool changed = hm_dns_synthesis_delegates(synthesis);
    for (size_t i = 0; i < zones->count; i++) {
        changed |= synthesis->build->forward[i].config.consul != zones->items[i].consul;
    }
    if (!changed) {
        set_servers(synthesis, zones);
        const struct hm_records *records = hm_module_records(synthesis->dns->ctx);
        struct hm_dns_walk approvals = hm_dns_walk(records, HM_DNS_SCOPE_APPROVALS, NULL);
        struct hm_dns_vhost_address address;
        /* A machine that drops the role of a floating address no longer holds that address. */
        if (have_proxies_moved(synthesis) || hm_dns_vhost_address_next(&approvals, &address)) {
            add_vhosts(synthesis);
        }
    }
    return changed;
}

/* Handles a change of one zone's servers. Returns the same as follow_consumers. */
static bool follow_servers(struct hm_dns_synthesis *synthesis, const struct hm_dns_zones *zones,
                           struct hm_bytes name)
{
    const struct hm_dns_configured_zone *zone = hm_dns_zones_find(zones, name);
    if (hm_dns_delegations_concern(&synthesis->delegations, zones, name) ||
        (zone && synthesis->build->forward[zone - zones->items].config.consul != zone->consul)) {
        return follow_consumers(synthesis, zones);
    }
    if (zone) {
        queue_item(synthesis, HM_DNS_SUBJECT_ZONE, name);
    }
    return false;
}

static void queue_record_name(struct hm_dns_synthesis *synthesis, const struct hm_dns_zones *zones,
                              struct hm_bytes key)
{
    const struct hm_dns_configured_zone *zone = hm_dns_zones_find(zones, hm_dns_key_zone(key));
    if (zone) {
        queue_static_name(synthesis, zone->name, hm_dns_key_tail(key));
    }
}

bool hm_dns_synthesis_follow(struct hm_dns_synthesis *synthesis, const struct hm_change_note *note)
{
    struct hm_dns_zones zones = zones_of(synthesis);
    struct hm_module_ctx *ctx = synthesis->dns->ctx;
    bool differs = false;
    if (note->kind == HM_CHANGE_HOST) {
        hm_dns_synthesis_add(synthesis, HM_DNS_SUBJECT_HOST, &note->name);
    } else if (note->kind == HM_CHANGE_SERVICE) {
        follow_service(synthesis, &zones, &note->name);
        differs =
            synthesis->delegations.has_ns_records &&
            hm_dns_delegations_differ_by_service(&zones, ctx, &synthesis->dns->vhosts, &note->name);
    } else if (note->kind == HM_CHANGE_VHOST) {
        hm_dns_rebuild_queue_add(
            &synthesis->queue,
            &(struct hm_dns_rebuild_item){HM_DNS_SUBJECT_NAME, !synthesis->only_zone, note->key});
        differs = synthesis->delegations.has_ns_records &&
                  hm_dns_delegations_differ_by_vhost(&zones, ctx, note->key);
    } else if (note->kind == HM_CHANGE_MEMBERS) {
        if (hm_name_is(&note->name, HM_NGINX_ROLE) && have_proxies_moved(synthesis)) {
            add_vhosts(synthesis); /* the mark of an nginx member has changed */
        }
    } else if (hm_name_is(&note->scope, HM_DNS_SCOPE_RECORDS)) {
        queue_record_name(synthesis, &zones, note->key);
        add_reverse(synthesis, note->key);
        differs = hm_dns_delegations_differ(&synthesis->delegations, &zones, ctx, note->key);
    } else if (hm_name_is(&note->scope, HM_DNS_SCOPE_NAMED)) {
        return follow_servers(synthesis, &zones, hm_dns_key_zone(note->key));
    } else if (hm_name_is(&note->scope, HM_SCOPE_SITES)) {
        /* A declaration hides a service with the same name. Its allowlist selects public or private
         * addresses, also for the names below a wildcard. */
        queue_item(synthesis, HM_DNS_SUBJECT_NAME, note->key);
        if (hm_bytes_has_prefix(note->key, hm_bytes_of_text("*."))) {
            add_vhosts(synthesis);
        }
    } else if (hm_name_is(&note->scope, HM_SCOPE_SITE_USES)) {
        follow_site_use(synthesis, note);
    } else if (hm_dns_lists_servers(&note->scope) ||
               hm_name_is(&note->scope, HM_NGINX_SCOPE_PUBLIC)) {
        return follow_consumers(synthesis, &zones);
    } else if (hm_dns_role_record_changed(hm_module_records(ctx), note)) {
        queue_record_name(synthesis, &zones, note->key);
    } else if (hm_dns_vhost_address_changed(hm_module_records(ctx), note)) {
        add_vhosts(synthesis);
    }
    return differs && hm_dns_synthesis_delegates(synthesis);
}

/* ---- composing ---- */

/* Generates the records of a queued item. Logs the reason if a virtual host cannot be served. */
static void compose_item(struct hm_dns_synthesis *synthesis, const struct hm_dns_rebuild_item *item)
{
    static const char *const holders[] = {
        [HM_DNS_HOLDER_HOST] = "host",       [HM_DNS_HOLDER_NAMESERVER] = "nameserver",
        [HM_DNS_HOLDER_SERVICE] = "service", [HM_DNS_HOLDER_VHOST] = NULL,
        [HM_DNS_HOLDER_RECORDS] = "record",
    };
    struct hm_module_ctx *ctx = synthesis->dns->ctx;
    bool none_healthy;
    const char *text = (const char *)item->text.data;
    if (item->subject == HM_DNS_SUBJECT_ZONE) {
        set_servers_of(synthesis, item->text);
        return;
    }
    if (item->subject == HM_DNS_SUBJECT_STATIC) {
        queue_static_names(synthesis, text);
        return;
    }
    if (item->subject == HM_DNS_SUBJECT_VHOSTS) {
        struct hm_name service = hm_name_of(text);
        expand_vhosts(synthesis, &service);
        return;
    }
    const char *holder = holders[hm_dns_build_item(synthesis->build, item, &none_healthy)];
    struct hm_name owner;
    if (item->logs_unserved && none_healthy) {
        hm_module_log(ctx, HM_LOG_WARN, "no healthy instance", "service=%s", text);
    }
    if (item->logs_unserved && holder && hm_module_vhost(ctx, item->text, &owner)) {
        hm_module_log(ctx, HM_LOG_WARN, "virtual host not served",
                      "vhost=%s service=%s reason=\"a %s has the same name\"", text, owner.text,
                      holder);
    }
}

bool hm_dns_synthesis_continue(struct hm_dns_synthesis *synthesis, struct hm_dns_slice *slice)
{
    hm_ms now = hm_module_now(synthesis->dns->ctx);
    struct hm_dns_rebuild_item item;
    synthesis->has_room = true;
    while (!hm_dns_rebuild_queue_is_empty(&synthesis->queue) && hm_dns_slice_is_open(slice, now) &&
           (synthesis->has_room = hm_dns_writer_has_room(synthesis->writer)) &&
           hm_dns_rebuild_queue_take(&synthesis->queue, &item)) {
        size_t before = hm_dns_build_work(synthesis->build);
        compose_item(synthesis, &item);
        slice->done += HM_DNS_NAME_WORK + hm_dns_build_work(synthesis->build) - before;
    }
    bool is_empty = hm_dns_rebuild_queue_is_empty(&synthesis->queue);
    if (is_empty) {
        hm_dns_rebuild_queue_clear(&synthesis->queue);
    }
    return is_empty;
}

void hm_dns_synthesis_fini(struct hm_dns_synthesis *synthesis)
{
    hm_dns_build_free(synthesis->build);
    hm_dns_rebuild_queue_fini(&synthesis->queue);
    hm_dns_delegations_fini(&synthesis->delegations);
    hm_dns_pairs_fini(&synthesis->gateways);
}
