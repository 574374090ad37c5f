/* Feeds the routing table from a cluster node of role nginx, whose catalog it follows. */
#include "core/base/hash.h"
#include "core/base/utf8.h"
#include "core/io/daemon/address_monitor.h"
#include "core/io/os/address_cache.h"
#include "core/io/os/loop_handles.h"
#include "core/node/consumer/initial_sync.h"
#include "core/node/runtime/store_requests.h"
#include "core/private_api/notice_calls.h"
#include "core/service/connection_counts.h"
#include "core/service/traffic_split.h"
#include "core/sites/service_pause.h"
#include "core/wire/message.h"
#include "core/wire/setting_review.h"
#include "ngx_hivemind/https/certificate_orders.h"
#include "ngx_hivemind/node/config_comparison.h"
#include "ngx_hivemind/node/connection_report.h"
#include "ngx_hivemind/node/feeder.h"
#include "ngx_hivemind/node/guard_notices.h"
#include "ngx_hivemind/node/hidden_sites.h"
#include "ngx_hivemind/node/rule_copy.h"
#include "ngx_hivemind/node/site_list.h"
#include "ngx_hivemind/node/traffic_report.h"
#include "ngx_hivemind/protocol/requests.h"
#include "ngx_hivemind/routing/route_builder.h"

#include <hivemind/system.h>

#include <hivemind/sites.h>

#include <jansson.h>
#include <sodium.h>

#include <stdio.h>
#include <string.h>

#define ROLE HM_NGINX_ROLE

/* The file of the struct hm_rule_copy. */
#define RULES_FILE "rules"

/* After this time without a ready node the reason is logged as an error. */
#define NOT_READY_MS 10000u

/* A reload or upgrade restarts the node within this time. A stopped nginx must not stay in DNS
 * answers for longer. */
#define GRACE_MS 3000u

/* Interval at which the router inputs are published to workers. */
#define FIGURES_MS 1000u

/* Polling interval for a running certificate order. Also the minimum interval between the ticks
 * that changed virtual hosts cause, because each such tick scans all sites. */
#define ORDER_MS 100u

/* The timeout for writing one of the node's own records, and the interval between attempts. */
#define WRITE_MS 10000u

/* A record that describes this node. Its key is the node's lower-case name. */
struct own_record {
    const char *scope;
    struct hm_bytes value; /* empty: the record must not exist */
    hm_ms write_at;        /* the earliest time for the next write */
};

struct hm_feeder {
    uv_loop_t *loop;
    struct hm_feeder_sink sink;
    /* Watches for changes of this node's address; NULL until it is open. */
    struct hm_address_monitor *address_monitor;
    struct hm_node_config node;
    struct hm_timer *publish_timer; /* due when the catalog has changed; batches the changes */
    bool is_awaited;                /* the next tick publishes instead; see on_serves */
    struct hm_timer *not_ready_timer;
    const struct hm_module *modules[1];
    struct hm_buf line;
    struct hm_endpoint_counts *counts; /* endpoint statistics; may be NULL */
    const struct hm_route_keys *withheld_services;
    struct hm_https https;
    hm_ms last_tick_at;
    hm_ms next_tick_at;
    /* The local configuration items that this node publishes (local_config.h). */
    struct own_record local_items;
    struct hm_bytes hiding_servers;
    struct own_record public_address;
    struct hm_module_ctx *ctx; /* of the running node */
    struct hm_rule_copy rules;
    bool has_current_rules;    /* no change has concerned `rules` since their update */
    struct hm_buf kept_report; /* the value of `kept_record` */
    struct own_record kept_record;
    struct hm_route_builder builder;   /* changes of the catalog that are not in the table yet */
    struct hm_feed_position published; /* the table has the records of feed `state` up to here */
    struct hm_connection_reporter connection_reporter;
    struct hm_address_cache *addresses;
    uint64_t networks;  /* checksum of the networks in `addresses` */
    bool ready;         /* the catalog is complete */
    bool has_new_names; /* a name or a site has changed since hm_guard_notices_raise */
    bool stopped;
    bool ending;        /* the process is about to exit */
    void (*left)(void); /* called when the node has left the cluster; may be NULL */
};

/* The feeder, for the role's hooks, which get no pointer of the embedding program. There is one
 * node per process. */
static struct hm_feeder *only;

/* Schedules the next tick for time `at`, unless a tick is due earlier. */
static void advance_tick(struct hm_module_ctx *ctx, hm_ms at)
{
    only->next_tick_at = hm_min(only->next_tick_at, at);
    hm_module_wake(ctx, only->next_tick_at);
}

static void on_event(struct hm_module_ctx *, const struct hm_module_event *event)
{
    if (event->kind == HM_EVENT_MEMBER_FAILED && only->counts) {
        hm_failure_cache_note_failed_host(&only->counts->known, &event->member->name,
                                          uv_now(only->loop));
    }
}

static void take_notices(struct hm_module_ctx *ctx)
{
    struct hm_notice notice;
    for (size_t cursor = 0; hm_notice_slots_take(&only->counts->notices, &cursor, &notice);) {
        hm_module_raise_notice(ctx, &notice);
    }
}

static void raise_withheld_services(struct hm_module_ctx *ctx)
{
    HM_EACH(only->withheld_services->items, only->withheld_services->count, service) {
        const struct hm_notice notice = hm_notice_make(
            HM_NOTICE_SAVED_ADDRESSES, (struct hm_bytes){service->name, service->size},
            (struct hm_addr){}, (struct hm_bytes){});
        hm_module_raise_notice(ctx, &notice);
    }
}

static void raise_guard_notices(struct hm_module_ctx *ctx)
{
    bool is_published =
        only->has_current_rules && !only->builder.all && !only->builder.outdated.count;
    if (only->has_new_names && only->ready && is_published) {
        only->has_new_names = false;
        hm_guard_notices_raise(ctx, &only->builder, only->sink.writer->table);
    }
}

static void flush_notices(struct hm_module_ctx *ctx)
{
    if (only->counts) {
        take_notices(ctx);
    }
    raise_guard_notices(ctx);
}

static void discard_notices(void)
{
    if (only->counts) {
        hm_notice_slots_clear(&only->counts->notices);
    }
}

static bool concerns_rules(const struct hm_change_note *note)
{
    return note->kind == HM_CHANGE_ALL || hm_kept_kind_find(note->scope.text) ||
           hm_name_is(&note->scope, HM_SCOPE_RESTORE) ||
           (only->rules.is_inheriting && hm_name_is(&note->scope, HM_SCOPE_KEPT_RULES));
}

static void on_change(struct hm_module_ctx *ctx, const struct hm_change_note *note)
{
    if (concerns_rules(note)) {
        only->has_current_rules = false;
    }
    if (hm_name_is(&note->scope, HM_SCOPE_KEPT_RULES)) {
        only->kept_record.write_at = 0; /* the condition of the last write may be outdated */
    }
    hm_route_builder_mark_outdated(&only->builder, note);
    hm_shared_secret_change(&only->https.secret, note);
    hm_timer_set(only->publish_timer, 0);
    if (hm_notice_is_outdated_by(note)) {
        discard_notices();
    }
    only->has_new_names |= hm_notice_is_outdated_by(note) || note->kind == HM_CHANGE_VHOST ||
                           note->kind == HM_CHANGE_ALL;
    if (note->kind == HM_CHANGE_ALL) {
        only->https.published_index = only->https.version = 0;
    }
    if (only->https.secret.next_check_at == 0) {
        advance_tick(ctx, hm_module_now(ctx));
    } else if (note->kind == HM_CHANGE_VHOST) {
        /* A new site may need a certificate. The random delay keeps the nginx nodes from all
         * claiming the order together. */
        hm_ms due_at = hm_module_now(ctx) + randombytes_uniform(ORDER_MS);
        advance_tick(ctx, hm_max(due_at, only->last_tick_at + ORDER_MS));
    }
}

/* Rescans this machine's networks, because Docker may add one at any time. */
static void rescan_networks(struct hm_feeder *feeder, const struct hm_addr *own)
{
    struct hm_route_builder *builder = &feeder->builder;
    builder->own = *own;
    hm_address_cache_update(feeder->addresses);
    const struct hm_link_list *links = hm_address_cache_list(feeder->addresses);
    builder->links = links->items;
    builder->link_count = links->count;
    uint64_t sum = HM_SUM(builder->links, builder->link_count, link,
                          hm_hash_addr(&link->addr) + link->prefix_bits + link->is_virtual);
    if (sum != feeder->networks) {
        feeder->networks = sum;
        builder->all = true;
        hm_timer_set(feeder->publish_timer, 0);
    }
}

static enum hm_status on_start(struct hm_module_ctx *ctx, struct hm_buf *)
{
    discard_notices(); /* they precede a reload */
    hm_module_set_notice_flush(ctx, flush_notices);
    raise_withheld_services(ctx);
    hm_https_start(&only->https, ctx);
    only->ctx = ctx;
    only->has_current_rules = false;
    if (only->rules.saved.size == 0) { /* an earlier node of this process has the newer copy */
        hm_buf_set(&only->rules.saved, hm_module_load_file(ctx, RULES_FILE));
    }
    rescan_networks(only, hm_module_address(ctx));
    return HM_OK;
}

static void note_published(struct hm_feeder *feeder, const struct hm_view *view)
{
    feeder->published = (struct hm_feed_position){view->state_epoch, view->state_position};
}

/* Decides which rules this node keeps, saves its copy, and schedules its report. */
static void update_rules(struct hm_feeder *feeder, const struct hm_node *node)
{
    struct hm_rule_copy *rules = &feeder->rules;
    const struct hm_view *view = hm_node_view(node);
    const bool had_kept_rules = rules->kept.records.count > 0;
    hm_rule_copy_update(rules, view, node->provenance.records != HM_STATE_FROM_PEER);
    feeder->has_current_rules = true;
    if (had_kept_rules || rules->kept.records.count > 0) {
        feeder->builder.all = true;
        feeder->has_new_names = true;
    }
    if (rules->is_tentative) {
        return;
    }
    hm_module_save_file(feeder->ctx, RULES_FILE, hm_buf_view(&rules->saved));
    HM_LOCAL(hm_buf, report);
    hm_kept_report_write(&rules->kept, &view->records, &report);
    if (!hm_bytes_equal(hm_buf_view(&report), feeder->kept_record.value)) {
        hm_buf_set(&feeder->kept_report, hm_buf_view(&report));
        feeder->kept_record =
            (struct own_record){HM_SCOPE_KEPT_RULES, hm_buf_view(&feeder->kept_report)};
        advance_tick(feeder->ctx, hm_module_now(feeder->ctx));
    }
}

/* Updates the table. Until the catalog is complete, the table of the last process is better than a
 * part of the catalog. */
static void publish_routes(void *user)
{
    struct hm_feeder *feeder = user;
    const struct hm_node *node = feeder->ready && feeder->address_monitor
                                     ? hm_address_monitor_node(feeder->address_monitor)
                                     : NULL;
    const struct hm_catalog *catalog = node ? hm_node_catalog(node) : NULL;
    hm_ms now = uv_now(feeder->loop);
    if (!catalog) {
        return;
    }
    if (hm_route_builder_is_idle(&feeder->builder) && feeder->has_current_rules) {
        note_published(feeder, hm_node_view(node));
        return;
    }
    if (hm_initial_sync_has_mixed_records(node)) { /* a grant may still lack its declaration */
        hm_route_builder_postpone(&feeder->builder, now);
    }
    if (now < hm_route_builder_due_at(&feeder->builder)) {
        hm_timer_set(feeder->publish_timer, hm_route_builder_due_at(&feeder->builder) - now);
        return;
    }
    if (!feeder->has_current_rules) {
        update_rules(feeder, node);
    }
    hm_route_builder_publish(&feeder->builder, feeder->sink.writer, catalog, hm_node_view(node),
                             feeder->counts ? &feeder->counts->known : NULL, now);
    if (hm_route_builder_is_idle(&feeder->builder)) {
        note_published(feeder, hm_node_view(node));
    }
    if (feeder->builder.is_behind) {
        hm_timer_set(feeder->publish_timer, 1);
    } else {
        hm_writer_current(feeder->sink.writer, true);
    }
    if (hm_table_details(feeder->sink.writer->table).current) {
        feeder->sink.changed(feeder->sink.context);
    }
}

static void on_publish_due(void *user)
{
    struct hm_feeder *feeder = user;
    if (!feeder->is_awaited) {
        publish_routes(feeder);
    }
}

static void begin_publishing(struct hm_feeder *feeder)
{
    if (!feeder->ready) {
        feeder->ready = true;
        feeder->builder.all = true;
        feeder->has_new_names = true;
        hm_timer_set(feeder->publish_timer, 0);
    }
}

/* Returns true if the catalog comes from a control node with a quorum. Any other catalog may lack
 * the newer states that the hosts send before the node reports its readiness. */
static bool has_confirmed_catalog(const struct hm_feeder *feeder)
{
    const struct hm_node *node =
        feeder->address_monitor ? hm_address_monitor_node(feeder->address_monitor) : nullptr;
    return node && hm_node_is_ready(node) && hm_initial_sync_has_reached_quorum(node) &&
           hm_initial_sync_is_proved(node);
}

/* The node asks whether a change is served: updates the table now instead of waiting for the timer.
 * During a pause, the next batch is left to a tick, after which the node asks again immediately.
 * After the timer, the node would first read further changes, and might never be up to date. */
static bool on_serves(struct hm_module_ctx *ctx)
{
    /* The node delays on_ready for up to a second, until this hook returns true. */
    if (!only->ready && has_confirmed_catalog(only)) {
        begin_publishing(only);
    }
    publish_routes(only);
    if (only->ready && (only->builder.outdated.count || only->builder.all)) {
        only->is_awaited = true;
        advance_tick(ctx, hm_route_builder_due_at(&only->builder));
    }
    return hm_route_builder_is_idle(&only->builder);
}

static void on_status(struct hm_module_ctx *ctx)
{
    hm_clock_status_field(&only->https.clock, ctx, "nginx.clock",
                          "this node does not request certificates");
    if (!only->left) { /* skipped when nginx leaves because of its configuration */
        hm_shared_secret_status(&only->https.secret, ctx);
    }
    if (only->ready && only->builder.failed.count) {
        hm_module_status_field(ctx, "nginx.table",
                               "out of memory: %zu services or virtual hosts are not updated",
                               only->builder.failed.count);
    } else {
        hm_module_status_field(ctx, "nginx.table", "up to date");
    }
    const enum hm_request_log_fault fault =
        only->counts ? only->counts->log_fault : HM_REQUEST_LOG_NO_FAULT;
    if (fault && fault < HM_REQUEST_LOG_FAULT_COUNT) {
        hm_module_status_field(ctx, HM_REQUEST_LOG_STATUS_FIELD, "%s",
                               hm_request_log_faults[fault].code);
    }
    struct hm_name host = hm_route_builder_refused(&only->builder);
    if (host.size) {
        hm_module_status_field(
            ctx, "nginx.refused",
            "ignoring addresses of %s that are local to this machine, such as its "
            "container or VPN addresses. Set `advertise` on that node to an address in "
            "the shared network, or announce the service on this machine with --address",
            host.text);
    }
}

static void on_fini(struct hm_module_ctx *)
{
    hm_orders_stop(&only->https);
}

static void reply_site_list(struct hm_module_ctx *ctx, uint64_t token)
{
    HM_LOCAL(hm_buf, json);
    struct hm_reply reply = {
        .status = HM_BUSY,
        .reason = hm_bytes_of_text(
            "cannot list the sites: nginx is still loading the service catalog. Retry later")};
    publish_routes(only);
    if (hm_table_details(only->sink.writer->table).current) {
        HM_LOCAL(hm_site_preview, overlay);
        hm_site_list_append(
            hm_kept_rules_apply(&only->rules.kept, hm_module_records(ctx), &overlay),
            only->sink.writer->table, &json);
        reply = (struct hm_reply){.body = hm_buf_view(&json)};
    }
    hm_module_reply(ctx, token, &reply);
}

/* Replies whether the workers apply a service's split or pause. */
static void confirm_record(struct hm_module_ctx *ctx, const struct hm_role_request *request,
                           const char *scope)
{
    struct hm_bytes value = request->body, line = {0};
    struct hm_name service;
    bool applies = false;
    publish_routes(only);
    if (only->ready && hm_text_line(&value, &line) && hm_text_name(&line, &service)) {
        HM_LOCAL(hm_site_preview, overlay);
        const struct hm_record *record =
            hm_records_of(hm_kept_rules_apply(&only->rules.kept, hm_module_records(ctx), &overlay),
                          scope, hm_name_bytes(&service));
        applies = only->has_current_rules &&
                  (record ? hm_bytes_equal(record->value, value) : value.size == 0) &&
                  hm_route_builder_has_published(&only->builder, &service);
    }
    hm_module_reply(ctx, request->token, &(struct hm_reply){.status = applies ? HM_OK : HM_BUSY});
}

static void confirm_position(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    struct hm_reader in = hm_reader_of(request->body);
    struct hm_feed_position wanted = {.epoch = hm_get_varint(&in)};
    wanted.position = hm_get_varint(&in);
    publish_routes(only);
    bool applies = only->ready && wanted.epoch == only->published.epoch &&
                   wanted.position <= only->published.position;
    hm_module_reply(ctx, request->token, &(struct hm_reply){.status = applies ? HM_OK : HM_BUSY});
}

static void report_connections(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    publish_routes(only);
    const struct hm_node *node = hm_address_monitor_node(only->address_monitor);
    hm_connection_report_reply(&only->connection_reporter, ctx,
                               only->ready ? hm_node_catalog(node) : nullptr, request);
}

/* The node authorizes requests by role name, so reject requests addressed to any other name. */
static void on_role_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    if (strcmp(request->role, ROLE) != 0) {
        struct hm_reply reply = {.status = HM_DENIED,
                                 .reason = hm_bytes_of_text("send this request to role " ROLE)};
        hm_module_reply(ctx, request->token, &reply);
        return;
    }
    HM_LOCAL(hm_buf, body);
    if (request->number == HM_HIDDEN_SITES_REQUEST) {
        hm_hidden_sites_append(hm_module_records(ctx), only->hiding_servers, &body);
        hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&body)});
    } else if (request->number == HM_NGINX_REQUEST_DIFFERENCES) {
        hm_local_config_compare(ctx, &body);
        hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&body)});
    } else if (request->number == HM_NGINX_REQUEST_SITE_RULES) {
        reply_site_list(ctx, request->token);
    } else if (request->number == HM_NGINX_REQUEST_SPLIT) {
        confirm_record(ctx, request, HM_SCOPE_SPLITS);
    } else if (request->number == HM_NGINX_REQUEST_PAUSE) {
        confirm_record(ctx, request, HM_SCOPE_PAUSES);
    } else if (request->number == HM_NGINX_REQUEST_POSITION) {
        confirm_position(ctx, request);
    } else if (request->number == HM_CONNECTION_COUNTS_REQUEST) {
        report_connections(ctx, request);
    } else if (request->number == HM_NGINX_REQUEST_TRAFFIC) {
        hm_traffic_report_reply(ctx, request, &only->builder, only->ready ? only->counts : NULL,
                                uv_now(only->loop));
    } else {
        hm_https_on_request(&only->https, request);
    }
}

static void on_written(struct hm_module_ctx *, uint64_t write, const struct hm_reply *answer)
{
    hm_https_written(&only->https, write, answer);
}

/* Publishes the replica delays from a store node's status. A store node reports delays only for
 * the datasets that it hosts. */
static void publish_delays(const struct hm_reply *reply)
{
    json_auto_t *all = json_loadb((const char *)reply->body.data, reply->body.size, 0, NULL);
    json_t *dataset, *replicas, *replica;
    json_int_t delay_ms;
    const char *name, *host;
    size_t i, j;
    uint64_t round = ++only->counts->round << 32;
    json_array_foreach(all, i, dataset) {
        if (json_unpack(dataset, "{s:s, s:o}", "dataset", &name, "replicas", &replicas) != 0) {
            continue;
        }
        json_array_foreach(replicas, j, replica) {
            if (json_unpack(replica, "{s:s, s:I}", "node", &host, "delay_ms", &delay_ms) == 0) {
                *hm_endpoint_counts_delay(only->counts, name, host) =
                    round | hm_min((uint64_t)delay_ms, (uint64_t)UINT32_MAX);
            }
        }
    }
}

static void on_answered(struct hm_module_ctx *ctx, uint64_t number, const struct hm_reply *reply)
{
    if (!hm_shared_secret_answered(&only->https.secret, ctx, number, reply) &&
        !hm_orders_answered(&only->https, number, reply)) {
        publish_delays(reply);
    }
}

/* Publishes the router inputs that workers need: the delays, and the location of the host with
 * this nginx's address. */
static void publish_router_inputs(struct hm_module_ctx *ctx)
{
    static const struct hm_outgoing_request request = {
        .role = HM_NODE_STORE_ROLE, .number = HM_NODE_STORE_STATUS, .timeout_ms = FIGURES_MS};
    struct hm_endpoint_counts *counts = only->counts;
    const struct hm_name *name;
    struct hm_module_host host;
    size_t cursor = 0;
    uint64_t number;
    while (counts->wants_location && (name = hm_module_next_host(ctx, &cursor))) {
        counts->is_located |=
            hm_module_find_host(ctx, name, &host) &&
            memcmp(host.addr->ip, hm_module_address(ctx)->ip, sizeof host.addr->ip) == 0 &&
            hm_location_of_tags(host.tags, host.tag_count, &counts->location);
    }
    if (counts->wants_delays) {
        (void)!hm_module_request(ctx, &request, &number);
    }
    counts->wants_location = counts->wants_delays = false;
}

/* Writes or deletes the record if the cluster has a different value. */
static void publish_record(struct hm_module_ctx *ctx, struct own_record *own, hm_ms now)
{
    struct hm_name key = hm_name_lower(hm_module_name(ctx));
    const struct hm_module_record *record = hm_role_record(ctx, own->scope, hm_name_bytes(&key));
    bool is_current = record ? hm_bytes_equal(record->value, own->value) : own->value.size == 0;
    if (!is_current && now >= own->write_at) {
        own->write_at = now + WRITE_MS;
        (void)hm_role_write(ctx, own->scope, hm_name_bytes(&key), record ? record->index : 0,
                            own->value, WRITE_MS);
    }
}

static void on_tick(struct hm_module_ctx *ctx, hm_ms now)
{
    if (only->counts) {
        publish_router_inputs(ctx);
        take_notices(ctx);
        hm_endpoint_counts_sample(only->counts, uv_now(only->loop));
    }
    rescan_networks(only, hm_module_address(ctx));
    if (only->is_awaited) {
        only->is_awaited = false;
        publish_routes(only);
    }
    raise_guard_notices(ctx);
    if (only->ready && !only->left) {
        publish_record(ctx, &only->local_items, now);
        publish_record(ctx, &only->public_address, now);
        if (only->has_current_rules && !only->rules.is_tentative) {
            publish_record(ctx, &only->kept_record, now);
        }
    }
    hm_https_tick(&only->https);
    if (only->https.writer->changes.count) {
        only->sink.changed(only->sink.context);
    }
    bool is_ordering =
        hm_order_slots_are_active(&only->https.orders.slots) || only->https.private_orders.write;
    only->last_tick_at = now;
    only->next_tick_at = now + (is_ordering ? ORDER_MS : FIGURES_MS);
    hm_module_wake(ctx, only->next_tick_at);
}

static const struct hm_request_type requests[] = {
    {HM_NGINX_REQUEST_SECRET, "secret", HM_SENT_BY_PEER, HM_ACCESS_ANY},
    {HM_NGINX_REQUEST_CERTIFICATES, "list certificates", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_NGINX_REQUEST_PUBLIC_KEY, "public key", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_NGINX_REQUEST_EXPORT, "export", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_NGINX_REQUEST_ADD, "add certificate", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_NGINX_REQUEST_REMOVE, "remove certificate", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_NGINX_REQUEST_SITES, "list sites", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_NGINX_REQUEST_SWITCH, "select CA", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_NGINX_REQUEST_RENEW, "renew", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_NGINX_REQUEST_ROOTS, "list roots", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_NGINX_REQUEST_PRIVATE_PREVIEW, "list private sites", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_NGINX_REQUEST_PRIVATE_ON, "select private CA", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_NGINX_REQUEST_KEEP_ROOT, "keep root", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_NGINX_REQUEST_DELETE_ROOT, "delete root", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_NGINX_REQUEST_ADD_REDIRECTED, "add and redirect", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_NGINX_REQUEST_ADD_UNREDIRECTED, "add, no redirect", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {HM_NGINX_REQUEST_SITE_RULES, "list site rules", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_NGINX_REQUEST_SPLIT, "confirm split", HM_SENT_BY_MODULE, HM_ACCESS_ANY},
    {HM_NGINX_REQUEST_PAUSE, "confirm pause", HM_SENT_BY_MODULE, HM_ACCESS_ANY},
    {HM_NGINX_REQUEST_POSITION, "confirm position", HM_SENT_BY_MODULE, HM_ACCESS_ANY},
    {HM_NGINX_REQUEST_TRAFFIC, "report traffic", HM_SENT_BY_MODULE, HM_ACCESS_COMMAND},
    {HM_CONNECTION_COUNTS_REQUEST, "count connections", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_HIDDEN_SITES_REQUEST, "list hidden sites", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_NGINX_REQUEST_DIFFERENCES, "list differences", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {0},
};

static const char *const provided_roles[] = {ROLE, HM_NGINX_NO_SITES, NULL};
static const char *const tracked_roles[] = {ROLE, NULL};

static const struct hm_module role = {
    .abi = HM_MODULE_ABI,
    .kind = HM_MODULE_ROLE,
    .name = ROLE,
    .roles = provided_roles,
    .tracked_roles = tracked_roles,
    .feeds = HM_FEEDS_STATE,
    .start = on_start,
    .event = on_event,
    .change = on_change,
    .tick = on_tick,
    .fini = on_fini,
    .requests = requests,
    .role_request = on_role_request,
    .written = on_written,
    .role_reply = on_answered,
    .is_serving = on_serves,
    .status = on_status,
};

/* The node starts, for the first time or after the machine's address has changed. The table stays
 * as it is until the catalog was fetched again. */
static void on_starts(void *context)
{
    struct hm_feeder *feeder = context;
    feeder->sink.starts();
    feeder->ready = false;
    feeder->is_awaited = false;
    hm_writer_current(feeder->sink.writer, false);
    hm_timer_set(feeder->not_ready_timer, NOT_READY_MS);
}

/* The node waits for something; after NOT_READY_MS that is logged. */
static void on_waits(void *context, const char *why)
{
    struct hm_feeder *feeder = context;
    hm_timer_set(feeder->not_ready_timer, why || !feeder->ready ? NOT_READY_MS : HM_NEVER);
}

static void on_ready(void *context)
{
    struct hm_feeder *feeder = context;
    hm_timer_set(feeder->not_ready_timer, HM_NEVER);
    begin_publishing(feeder);
}

/* Writes a line to nginx's log, without control characters that could forge another line. */
static void on_log(void *context, enum hm_log_level level, struct hm_bytes text)
{
    struct hm_feeder *feeder = context;
    hm_buf_set(&feeder->line, text);
    hm_utf8_make_plain(feeder->line.data, feeder->line.size);
    feeder->sink.log(feeder->sink.context, level, hm_buf_text(&feeder->line));
}

/* Logs as an error why the node is not ready. nginx hides lower levels by default, and the node
 * only warns about such trouble, because it may pass. */
static void report_not_ready(void *user)
{
    struct hm_feeder *feeder = user;
    char how[512];
    HM_LOCAL(hm_buf, line);
    if (feeder->stopped) {
        exit(1); /* nginx respawns the process, which retries */
    }
    struct hm_node *node = hm_address_monitor_node(feeder->address_monitor);
    snprintf(how, sizeof how, "%s", hm_address_monitor_waits_for(feeder->address_monitor));
    if (node) {
        (void)hm_node_health_summary(node, how, sizeof how);
    }
    hm_buf_printf(&line, "not ready after %u s, still using the last routing table: %s",
                  NOT_READY_MS / 1000, how);
    on_log(feeder, HM_LOG_ERROR, hm_buf_view(&line));
}

static void on_stopped(void *context, enum hm_status status, const char *why)
{
    struct hm_feeder *feeder = context;
    feeder->stopped = true;
    if (feeder->left && status == HM_OK) {
        feeder->left();
    }
    hm_timer_set(feeder->not_ready_timer, status == HM_OK ? HM_NEVER : NOT_READY_MS);
    if (!feeder->ending) {
        HM_LOCAL(hm_buf, line);
        if (status == HM_OK) {
            hm_buf_printf(&line, "the node has left the cluster: nginx keeps the last routing "
                                 "table until it is reloaded");
        } else {
            hm_buf_printf(&line, "the node has stopped, and nginx keeps the last routing table: %s",
                          *why ? why : hm_status_text(status));
        }
        on_log(feeder, HM_LOG_ERROR, hm_buf_view(&line));
    }
}

struct hm_feeder *hm_feeder_start(uv_loop_t *loop, const struct hm_feeder_config *config,
                                  const struct hm_feeder_sink *sink, struct hm_buf *error)
{
    struct hm_feeder *feeder = hm_alloc(1, sizeof *feeder);
    feeder->loop = loop;
    feeder->sink = *sink;
    feeder->addresses = hm_address_cache_new();
    feeder->modules[0] = &role;
    feeder->counts = config->counts;
    feeder->withheld_services = config->withheld_services;
    feeder->builder.boot = hm_route_boot(hm_boot_id());
    feeder->local_items = (struct own_record){HM_LOCAL_CONFIG_SCOPE, config->local_items};
    feeder->hiding_servers = config->hiding_servers;
    feeder->public_address = (struct own_record){HM_NGINX_SCOPE_PUBLIC, config->public_address};
    feeder->kept_record.scope = HM_SCOPE_KEPT_RULES;
    feeder->builder.kept = &feeder->rules.kept;
    feeder->connection_reporter = (struct hm_connection_reporter){
        .worker_uid = config->worker_uid,
        .builder = &feeder->builder,
        .idle_marks = config->counts ? &config->counts->idle_marks : nullptr};
    feeder->https.writer = sink->certificates;
    feeder->https.uses_certificates = config->certificates;
    feeder->publish_timer = hm_timer_open(loop, on_publish_due, feeder);
    feeder->not_ready_timer = hm_timer_open(loop, report_not_ready, feeder);
    only = feeder;
    struct hm_addr listen = hm_socket_name(config->udp);
    feeder->node = (struct hm_node_config){
        .name = config->name,
        .roles = {hm_name_of(ROLE), hm_name_of(HM_NGINX_NO_SITES)},
        .role_count = config->hidden ? 2 : 1,
        .key_id = hm_key_id(config->key),
        .token = config->token,
        .token_file = config->token_file,
        .serve_joins = true,
        .restart_grace_ms = GRACE_MS,
        .renamed = true, /* the state directory belongs to this nginx alone, and the machine may get
                            another host name */
        .modules = feeder->modules,
        .module_count = 1,
    };
    struct hm_address_monitor_config roaming = {
        .node = &feeder->node,
        .key = config->key,
        .advertise = config->advertise,
        .port = listen.port,
        .udp = config->udp,
        .tcp = config->tcp,
        .data = config->data,
        .lock = config->lock,
        .control_fd = config->control,
        .shared_user = true,
        .join = config->join,
        .join_count = config->join_count,
        .events = {.context = feeder,
                   .log = on_log,
                   .starts = on_starts,
                   .ready = on_ready,
                   .waits = on_waits,
                   .stopped = on_stopped},
    };
    if (hm_addr_is_none(&config->advertise) && !hm_addr_is_wildcard(&listen)) {
        roaming.advertise = listen;
    }
    /* A failure needs no cleanup, because the process exits then. */
    hm_timer_set(feeder->not_ready_timer, NOT_READY_MS);
    feeder->stopped =
        hm_address_monitor_open(loop, &roaming, &feeder->address_monitor, error) != HM_OK;
    return feeder->stopped ? NULL : feeder;
}

bool hm_feeder_leave(struct hm_feeder *feeder, void (*left)(void))
{
    struct hm_node *node = hm_address_monitor_node(feeder->address_monitor);
    HM_LOCAL(hm_buf, request);
    if (feeder->stopped || (node && !hm_node_has_cluster(node))) {
        return false; /* not a member; the next node may need the port */
    }
    if (node == NULL || !feeder->ready) {
        return true;
    }
    feeder->left = left;
    hm_message_encode(&request, &HM_MSG(leave));
    /* Submit the request like a CLI command, and discard the reply. */
    hm_node_control_owner(node, uv_now(feeder->loop), 0, hm_buf_view(&request));
    return true;
}

void hm_feeder_stop(struct hm_feeder *feeder)
{
    feeder->ending = true;
    if (!feeder->stopped) {
        hm_address_monitor_stop(feeder->address_monitor);
    }
    /* Also notifies the cluster that the node stops. */
    hm_address_monitor_close(feeder->address_monitor);
}
