/* Regenerates records when the service catalog changes, and writes them to the map from which
 * the server answers queries. */
#include "dns_processor/adapter/catalog_sync.h"

#include "core/private_api/availability_calls.h"
#include "core/service/traffic_split.h"
#include "core/wire/node_conditions.h"
#include "dns_processor/adapter/cluster_view.h"
#include "dns_processor/adapter/consul_names.h"
#include "dns_processor/adapter/role_records.h"
#include "dns_processor/role/listen_addresses.h"

#include <hivemind/sites.h>

#include <stdio.h>

#define COMPLETE_CHECK_MS     200  /* interval of checks until the catalog is complete */
#define EMPTY_CATALOG_WAIT_MS 1000 /* an empty catalog is trusted after this time */
#define ZONE_FIELD_PREFIX     "dns.zone."

/* A new map under construction. Once filled, it replaces the active map. */
struct map_rebuild {
    struct hm_dns_map *map; /* NULL if no rebuild is in progress */
    bool complete;          /* built from the full catalog, live or from disk */
    bool composed;          /* all names have been submitted to the writer */
    uint64_t order;         /* last writer job for this map, once `composed` */
};

struct hm_dns_catalog_sync {
    bool answers; /* the active map is complete; if false, zones return SERVFAIL */
    bool stale;   /* answers come from the state on disk, not from the cluster */
    bool ended;   /* the node is fenced; stays incomplete until it rejoins */
    struct map_rebuild filling;
    struct hm_dns_slice slice;
    struct hm_dns_pairs failover_names; /* names from roles, with the services they depend on */
    hm_ms reported_at; /* time of the last HM_CHANGE_ALL with live state; 0: never */
    hm_ms complete_at; /* next time to check whether the catalog is complete */
};

/* ---- incremental building ---- */

/* Updates the virtual host index: maps the virtual host to its current service, if any. */
static void index_vhost(struct hm_dns *dns, struct hm_bytes key)
{
    struct hm_name service;
    (void)hm_dns_pairs_take(&dns->vhosts, key, &service);
    if (hm_module_vhost(dns->ctx, key, &service)) {
        (void)hm_dns_pairs_add(&dns->vhosts, key, &service);
    }
}

/* Updates the addresses of the nginx members, which virtual hosts resolve to. */
static void update_proxies(struct hm_dns *dns)
{
    hm_dns_targets_clear(&dns->proxies);
    hm_dns_cluster_proxies(dns->ctx, &dns->proxies);
}

static void index_all_failover_names(struct hm_dns *dns)
{
    const struct hm_records *records = hm_module_records(dns->ctx);
    struct hm_dns_pairs *index = &dns->catalog_sync->failover_names;
    hm_dns_pairs_fini(index);
    HM_EACH(dns->zones.items, dns->zones.count, zone) {
        struct hm_dns_role_walk walk;
        struct hm_dns_role_record record;
        hm_dns_role_walk_begin(&walk, records, zone->name, (struct hm_bytes){0});
        while (hm_dns_role_walk_next(&walk, &record)) {
            hm_dns_failover_index_name(index, records, zone->name, record.name);
        }
    }
}

/* Queues the names whose addresses depend on the health of this service. */
static void queue_failover_names(struct hm_dns *dns, const struct hm_name *service)
{
    const struct hm_dns_pairs *index = &dns->catalog_sync->failover_names;
    struct hm_bytes name;
    for (uint32_t cursor = 0; hm_dns_pairs_next(index, service, &cursor, &name);) {
        hm_dns_rebuild_queue_add(&dns->synthesis.queue,
                                 &(struct hm_dns_rebuild_item){HM_DNS_SUBJECT_NAME, false, name});
    }
}

/* Adds all names of the cluster to the queue. */
static void queue_all_names(struct hm_dns *dns)
{
    struct hm_dns_walk vhosts = hm_dns_walk(hm_module_records(dns->ctx), HM_SCOPE_VHOSTS, NULL);
    size_t cursor = 0;
    const struct hm_name *at;
    while ((at = hm_module_next_host(dns->ctx, &cursor))) {
        hm_dns_synthesis_add(&dns->synthesis, HM_DNS_SUBJECT_HOST, at);
    }
    cursor = 0;
    while ((at = hm_module_next_service(dns->ctx, &cursor))) {
        hm_dns_synthesis_add(&dns->synthesis, HM_DNS_SUBJECT_SERVICE, at);
    }
    hm_dns_pairs_fini(&dns->vhosts);
    for (struct hm_bytes key; hm_dns_walk_next(&vhosts, &key);) {
        index_vhost(dns, key);
    }
    update_proxies(dns);
    index_all_failover_names(dns);
    hm_dns_synthesis_add_others(&dns->synthesis);
    dns->serial = hm_dns_cluster_serial(dns->ctx);
}

static void collect_announced(void *context, const struct hm_name *service,
                              const struct hm_name *host, struct hm_dns_targets *out)
{
    hm_module_announced_instances(context, service, host, hm_dns_collect_instance, out);
}

static bool has_answers(const struct hm_dns *dns)
{
    return dns->complete || dns->catalog_sync->stale;
}

static bool activate_if_filled(struct hm_dns *dns);

/* Builds some queued names. Once the queue is empty, sets the zone serials and marks a new map
 * as fully submitted. */
static void build_queued_names(struct hm_dns *dns)
{
    struct hm_dns_catalog_sync *follow = dns->catalog_sync;
    if (!hm_dns_synthesis_continue(&dns->synthesis, &follow->slice)) {
        return;
    }
    if (has_answers(dns)) {
        hm_dns_build_serial(dns->synthesis.build, dns->serial);
    }
    if (follow->filling.map && !follow->filling.composed) {
        follow->filling.composed = true;
        follow->filling.order = hm_dns_writer_last(dns->synthesis.writer);
        (void)activate_if_filled(dns);
    }
}

void hm_dns_catalog_sync_free_map(struct hm_dns *dns, struct hm_dns_map *map)
{
    hm_dns_map_hand_over(map);
    if (dns->synthesis.writer) {
        hm_dns_writer_free_map(dns->synthesis.writer, map);
    } else {
        urcu_qsbr_thread_online();
        hm_dns_map_free(map);
        urcu_qsbr_thread_offline();
    }
}

/* Activates the new map and frees the old map. */
static void use_filled(struct hm_dns *dns)
{
    struct hm_dns_catalog_sync *follow = dns->catalog_sync;
    struct hm_dns_map *old = dns->map;
    bool first = follow->filling.complete && !follow->answers;
    dns->map = follow->filling.map;
    follow->answers = follow->filling.complete;
    follow->filling.map = NULL;
    if (dns->server) {
        hm_dns_server_use(dns->server, dns->map);
    }
    if (old) {
        hm_dns_writer_free_map(dns->synthesis.writer, old);
    }
    if (follow->stale) {
        hm_dns_listening_answer_soon(dns);
    } else if (follow->answers || follow->ended) {
        hm_dns_listening_answer(dns);
    }
    if (first) {
        hm_module_log(dns->ctx, HM_LOG_INFO, "zones complete", "names=%zu serial=%u",
                      hm_dns_map_name_count(dns->map), dns->serial);
    }
}

/* Activates the new map if it is filled. Returns false while it is still being filled; the
 * writer calls on_written when it finishes. */
static bool activate_if_filled(struct hm_dns *dns)
{
    struct hm_dns_catalog_sync *follow = dns->catalog_sync;
    if (follow->filling.map && follow->filling.composed &&
        hm_dns_writer_wait(dns->synthesis.writer, follow->filling.order, 0)) {
        use_filled(dns);
    }
    return !follow->filling.map;
}

bool hm_dns_catalog_sync_serves(struct hm_dns *dns)
{
    return hm_dns_rebuild_queue_is_empty(&dns->synthesis.queue) &&
           hm_dns_writer_is_done(dns->synthesis.writer) && activate_if_filled(dns);
}

bool hm_dns_catalog_sync_is_rebuilding(const struct hm_dns *dns)
{
    return dns->catalog_sync->filling.map != NULL;
}

/* Starts a new map for the current zones, which replaces the old one as soon as it is filled.
 * Before the catalog is complete, all zones in it answer SERVFAIL, unless there is stored data. A
 * map that is still being filled is dropped. */
static void rebuild_map(struct hm_dns *dns)
{
    struct hm_dns_catalog_sync *follow = dns->catalog_sync;
    if (!activate_if_filled(dns)) {
        hm_dns_writer_free_map(dns->synthesis.writer, follow->filling.map);
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_zone_config *configs = hm_dns_zones_configs(&dns->zones, &arena);
    dns->synthesis.max_ttl = follow->stale ? HM_DNS_STALE_TTL_S : 0;
    HM_DNS_CALL_SUBSYSTEMS(configure_zones, dns, configs)
    hm_dns_synthesis_begin(&dns->synthesis, configs, dns->zones.count);
    hm_dns_splices_enable(dns->synthesis.build, collect_announced);
    struct hm_dns_map *map = dns->synthesis.build->map;
    hm_dns_map_number_zones(map, &dns->zone_numbers);
    hm_dns_map_hand_over(map);
    if (has_answers(dns)) {
        queue_all_names(dns);
    }
    follow->filling = (struct map_rebuild){.map = map, .complete = has_answers(dns)};
    /* Setting up a zone costs at least as much as a name, so it uses this iteration's budget. */
    if (hm_dns_slice_is_open(&follow->slice, hm_module_now(dns->ctx))) {
        follow->slice.done += dns->zones.count * HM_DNS_NAME_WORK;
    }
    build_queued_names(dns);
}

void hm_dns_catalog_sync_zones(struct hm_dns *dns, bool from_scratch)
{
    bool changed = hm_dns_zones_reload_settings(&dns->zones, hm_module_records(dns->ctx),
                                                (struct hm_bytes){0});
    changed =
        hm_dns_consul_reload(&dns->zones, hm_module_records(dns->ctx), (struct hm_bytes){0}) ||
        changed;
    changed = (has_answers(dns) && hm_dns_synthesis_delegates(&dns->synthesis)) || changed;
    if (changed || from_scratch) {
        rebuild_map(dns);
    }
}

static void update_all(struct hm_dns *dns)
{
    dns->complete = true;
    dns->catalog_sync->stale = false;
    hm_dns_catalog_sync_zones(dns, true);
}

/* Returns true if the catalog is complete. An empty catalog may simply not have been fetched
 * yet, so it is trusted only after EMPTY_CATALOG_WAIT_MS. */
static bool is_complete(const struct hm_dns *dns, hm_ms now)
{
    bool reported = dns->catalog_sync->reported_at != 0;
    bool has_state = hm_module_has_state(dns->ctx);
    if (dns->catalog_sync->ended || hm_module_state_as_of(dns->ctx)) {
        return false;
    }
    return reported && (has_state || now - dns->catalog_sync->reported_at >= EMPTY_CATALOG_WAIT_MS);
}

/* Updates the inputs of record synthesis after a record has changed. */
static void handle_record_change(struct hm_dns *dns, const struct hm_name *scope,
                                 struct hm_bytes key)
{
    bool file = false;
    if (hm_name_is(scope, HM_DNS_SCOPE_RECORDS)) {
        (void)hm_dns_static_tail(key, &file);
    }
    /* The committed settings may now match the configuration. If a batch will reload the zone,
     * a reload here would find the batch's changes, and rebuild the map once for every write. */
    if (file && !dns->will_reload_all_zones &&
        hm_dns_zones_reload_settings(&dns->zones, hm_module_records(dns->ctx),
                                     hm_dns_key_zone(key))) {
        hm_dns_catalog_sync_zones(dns, true);
    }
    if (hm_name_is(scope, HM_SCOPE_CONSUMERS) || hm_name_is(scope, HM_NGINX_SCOPE_PUBLIC)) {
        update_proxies(dns);
    }
    struct hm_name service;
    if (hm_name_is(scope, HM_SCOPE_SPLITS) &&
        hm_name_set(&service, (const char *)key.data, key.size)) {
        queue_failover_names(dns, &service);
    }
    if (hm_dns_lists_servers(scope)) {
        struct hm_bytes zone =
            hm_name_is(scope, HM_DNS_SCOPE_NAMED) ? hm_dns_key_zone(key) : (struct hm_bytes){0};
        (void)hm_dns_consul_reload(&dns->zones, hm_module_records(dns->ctx), zone);
        dns->zones.write_at = 0;
    }
}

/* Returns SERVFAIL from now on, so that resolvers try another server instead of accepting
 * negative or stale answers. */
static void stop_answering(struct hm_dns *dns)
{
    dns->catalog_sync->ended = true;
    dns->complete = false;
    dns->catalog_sync->stale = false;
    rebuild_map(dns);
    hm_module_log(dns->ctx, HM_LOG_WARN, "stopped serving zones",
                  "reason=\"this node is fenced, or has lost its role\" answers=SERVFAIL");
}

static void follow_change(struct hm_dns *dns, const struct hm_change_note *note)
{
    struct hm_module_ctx *ctx = dns->ctx;
    if (note->kind == HM_CHANGE_INVALIDATED) {
        stop_answering(dns);
    } else if (note->kind == HM_CHANGE_ALL && hm_module_state_as_of(ctx)) {
        dns->catalog_sync->stale = true;
        hm_dns_catalog_sync_zones(dns, true);
    } else if (note->kind == HM_CHANGE_ALL) {
        dns->catalog_sync->reported_at = hm_module_now(ctx);
        dns->catalog_sync->complete_at = 0;
        dns->catalog_sync->ended = false;
        if (dns->complete || is_complete(dns, dns->catalog_sync->reported_at)) {
            update_all(dns);
        }
    }
    if (!dns->complete) {
        return; /* the whole map is built when the catalog is complete */
    }
    struct hm_bytes zone = hm_dns_key_zone(note->key);
    /* There may be thousands of zones, so avoid scanning all of them when one zone's settings
     * change. If one write changes many zones, its first change triggers a single scan and a
     * single new map. */
    bool is_alone = hm_dns_is_setting(&note->scope) && zone.size &&
                    !hm_dns_delegations_concern(&dns->synthesis.delegations, &dns->zones, zone);
    bool is_others = is_alone && !hm_dns_zones_find(&dns->zones, zone);
    if (is_others) {
        dns->zones.write_at = 0;
    } else if (hm_name_is(&note->scope, HM_DNS_SCOPE_ZONES) ||
               hm_name_is(&note->scope, HM_DNS_SCOPE_OPTIONS)) {
        /* Without a zone, the reload of all zones below is sufficient. */
        bool changed = zone.size > 0 &&
                       hm_dns_zones_reload_settings(&dns->zones, hm_module_records(ctx), zone);
        if (changed || !is_alone) {
            hm_dns_catalog_sync_zones(dns, changed);
        }
    } else if (hm_dns_role_record_changed(hm_module_records(ctx), note)) {
        const struct hm_dns_configured_zone *configured = hm_dns_zones_find(&dns->zones, zone);
        if (configured) {
            hm_dns_failover_index_name(&dns->catalog_sync->failover_names, hm_module_records(ctx),
                                       configured->name, hm_dns_key_tail(note->key));
        }
    } else if (note->kind == HM_CHANGE_RECORD) {
        handle_record_change(dns, &note->scope, note->key);
    } else if (note->kind == HM_CHANGE_VHOST) {
        index_vhost(dns, note->key);
    } else if (note->kind == HM_CHANGE_SERVICE) {
        hm_dns_splices_note_change(dns->synthesis.build, &note->name, note->key);
        queue_failover_names(dns, &note->name);
    } else if (note->kind == HM_CHANGE_MEMBERS && hm_name_is(&note->name, HM_NGINX_ROLE)) {
        update_proxies(dns);
    }
    if (!is_others && hm_dns_synthesis_follow(&dns->synthesis, note)) {
        rebuild_map(dns);
    }
    /* A commit that changes services or hosts also has a note for its record. */
    if (note->kind != HM_CHANGE_SERVICE && note->kind != HM_CHANGE_HOST) {
        dns->serial = hm_dns_cluster_serial(ctx);
    }
    build_queued_names(dns);
}

/* Makes the first map, before the server starts. */
static void configure_map(struct hm_dns *dns)
{
    if (dns->map) {
        hm_dns_catalog_sync_zones(dns, true);
    } else {
        dns->synthesis = (struct hm_dns_synthesis){
            .dns = dns, .writer = hm_dns_writer_new(), .view = hm_dns_cluster_view(dns->ctx)};
        dns->synthesis.view.own = hm_dns_failover_records;
        rebuild_map(dns);
    }
}

/* Runs in the node's thread after the writer has finished a job. Makes the node recheck which
 * announcements are served. */
static void on_written(struct hm_module_ctx *ctx, void *)
{
    if (ctx) {
        struct hm_dns *dns = hm_module_state(ctx);
        (void)activate_if_filled(dns);
        dns->synthesis.has_room = true;
        if (!hm_dns_rebuild_queue_is_empty(&dns->synthesis.queue)) {
            hm_module_wake(ctx, hm_module_now(ctx));
        }
    }
}

/* Called in the writer's thread. */
static void post_written(void *context)
{
    bool posted = hm_module_post(context, on_written, NULL);
    HM_ASSERT(posted);
}

static enum hm_status start_writer(struct hm_dns *dns, struct hm_buf *)
{
    /* False in a simulator, which has no threads. */
    if (hm_module_post(dns->ctx, on_written, NULL)) {
        hm_dns_map_hand_over(dns->map);
        hm_dns_writer_start(dns->synthesis.writer, post_written, dns->ctx);
    }
    return HM_OK;
}

static hm_ms follow_deadline(const struct hm_dns *dns)
{
    bool composes =
        dns->synthesis.has_room && !hm_dns_rebuild_queue_is_empty(&dns->synthesis.queue);
    if (composes) {
        return 0;
    }
    return dns->complete ? HM_NEVER : dns->catalog_sync->complete_at;
}

static void tick_catalog_sync(struct hm_dns *dns, hm_ms now)
{
    if (!dns->complete && now >= dns->catalog_sync->complete_at) {
        dns->catalog_sync->complete_at = now + COMPLETE_CHECK_MS;
        if (is_complete(dns, now)) {
            update_all(dns);
            return;
        }
    }
    build_queued_names(dns);
}

static void report_zone_status(struct hm_module_ctx *ctx, const struct hm_dns_configured_zone *zone)
{
    char key[HM_DNS_NAME_TEXT_BYTES + sizeof ZONE_FIELD_PREFIX];
    HM_LOCAL(hm_buf, text);
    snprintf(key, sizeof key, ZONE_FIELD_PREFIX "%s", zone->name);
    hm_dns_zones_describe(zone, hm_module_records(ctx), &text);
    hm_module_status_field(ctx, key, "%.*s", HM_TEXT(text));
}

struct service_health {
    bool has_served;
    bool has_healthy;
};

static void note_health(void *context, const struct hm_module_instance *instance)
{
    struct service_health *health = context;
    health->has_served |= instance->served;
    health->has_healthy |= instance->served && (instance->healthy || instance->unresponsive);
}

/* Counts the services that have instances to serve, but no healthy instance. */
static size_t count_unhealthy(const struct hm_dns *dns)
{
    size_t cursor = 0;
    size_t unhealthy = 0;
    for (const struct hm_name *at; (at = hm_module_next_unwell_service(dns->ctx, &cursor));) {
        struct service_health health = {0};
        hm_module_instances(dns->ctx, at, note_health, &health);
        if (health.has_served && !health.has_healthy) {
            unhealthy++;
        }
    }
    return unhealthy;
}

static const char *describe_completeness(const struct hm_dns *dns)
{
    if (dns->catalog_sync->stale) {
        return "no: stale";
    }
    if (dns->catalog_sync->answers) {
        return "yes";
    }
    return dns->catalog_sync->ended ? "no: fenced" : "no";
}

static void report_status_fields(struct hm_dns *dns)
{
    hm_module_status_field(dns->ctx, "dns.complete", "%s", describe_completeness(dns));
    if (hm_dns_catalog_sync_is_rebuilding(dns) ||
        !hm_dns_rebuild_queue_is_empty(&dns->synthesis.queue)) {
        hm_module_status_field(dns->ctx, "dns.behind",
                               "still applying the latest changes to the zones");
    }
    hm_module_status_field(dns->ctx, "dns.serial", "%u", dns->serial);
    hm_module_status_field(dns->ctx, "dns.names", "%zu", hm_dns_map_name_count(dns->map));
    const struct hm_dns_configured_zone *uncommitted =
        HM_FIND(dns->zones.items, dns->zones.count, zone, zone->agreement == HM_DNS_ZONE_DIFFERS);
    if (uncommitted) {
        hm_module_status_field(dns->ctx, HM_UNCOMMITTED_ZONE_FIELD, ZONE_FIELD_PREFIX "%s",
                               uncommitted->name);
    }
    size_t quiet = 0;
    for (size_t i = 0; i < dns->zones.count; i++) {
        if (hm_dns_zone_is_quiet(&dns->zones, &dns->zones.items[i])) {
            quiet++;
        } else {
            report_zone_status(dns->ctx, &dns->zones.items[i]);
        }
    }
    if (quiet) {
        hm_module_status_field(dns->ctx, "dns.zones", "%zu more, all matching the configuration",
                               quiet);
    }
    hm_module_status_field(dns->ctx, "dns.services_none_healthy", "%zu", count_unhealthy(dns));
}

static void end_map(struct hm_dns *dns)
{
    struct hm_dns_map *maps[] = {dns->map, dns->catalog_sync->filling.map};
    hm_dns_writer_free(dns->synthesis.writer);
    dns->synthesis.writer = NULL;
    for (size_t i = 0; i < HM_COUNT(maps); i++) {
        if (maps[i]) {
            hm_dns_catalog_sync_free_map(dns, maps[i]);
        }
    }
    hm_dns_synthesis_fini(&dns->synthesis);
    hm_dns_targets_fini(&dns->proxies);
    hm_dns_pairs_fini(&dns->vhosts);
    hm_dns_pairs_fini(&dns->catalog_sync->failover_names);
}

const struct hm_dns_subsystem hm_dns_subsystem_catalog_sync = {
    .keeps = HM_DNS_STATE(catalog_sync),
    .configured = configure_map,
    .start = start_writer,
    .changed = follow_change,
    .tick = tick_catalog_sync,
    .deadline = follow_deadline,
    .status = report_status_fields,
    .fini = end_map,
};
