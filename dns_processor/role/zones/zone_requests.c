/* Handles `hivemind dns zones` and `hivemind dns forget` in a DNS node. */
#include "dns_processor/protocol/messages.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/role/zones/zone_servers.h"
#include "dns_processor/settings/zone_options.h"
#include "dns_processor/settings/zone_settings.h"

#include <hivemind/dns_requests.h>

#include <jansson.h>

#define ZONES_PER_PAGE     128u
#define UNSERVED_ZONES_MAX 128u
#define NAMES_IN_TEXT_MAX  8u
#define ZONE_DISPLAY_BYTES 256u /* maximum bytes of a zone name shown in a reply */

/* Truncates an untrusted string from a record so that it fits into a message. */
static struct hm_bytes truncate_text(struct hm_bytes text)
{
    return (struct hm_bytes){text.data, hm_min(text.size, HM_WIRE_TEXT_BYTES_MAX)};
}

/* Limits the length of a zone's name in a sentence, because the key of a record may be longer. */
static int display_size(struct hm_bytes zone)
{
    return (int)hm_min(zone.size, ZONE_DISPLAY_BYTES);
}

/* ---- listing zones ---- */

static void list_zone_servers(const struct hm_records *records, const char *zone,
                              struct hm_arena *arena, struct hm_dns_list_zone *out)
{
    size_t count;
    const struct hm_dns_zone_server *zone_servers =
        hm_dns_zone_servers(records, zone, arena, &count);
    out->zone_servers = hm_arena_alloc(arena, HM_DNS_LIST_SERVERS_MAX, sizeof *out->zone_servers);
    for (size_t i = 0; i < count; i++) {
        struct hm_name node;
        bool fits =
            hm_name_set(&node, (const char *)zone_servers[i].node.data, zone_servers[i].node.size);
        if (!zone_servers[i].counts || !fits) {
            continue;
        }
        if (out->zone_servers_count < HM_DNS_LIST_SERVERS_MAX) {
            out->zone_servers[out->zone_servers_count++] =
                (struct hm_dns_list_server){.node = node, .failed = zone_servers[i].failed};
        } else {
            out->more++;
        }
    }
}

static void reply_with_zones(struct hm_module_ctx *ctx, const struct hm_role_request *request,
                             struct hm_bytes after)
{
    const struct hm_records *records = hm_module_records(ctx);
    struct hm_dns_walk walk = hm_dns_walk(records, HM_DNS_SCOPE_ZONES, NULL);
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, body);
    struct hm_dns_list list = {.zones = hm_arena_alloc(&arena, ZONES_PER_PAGE, sizeof *list.zones)};
    const struct hm_module_record *at;
    walk.next_index = hm_module_records_after(records, &walk.scope, after);
    while ((at = hm_dns_walk_next(&walk, NULL))) {
        if (list.zones_count == ZONES_PER_PAGE) {
            list.more = true;
            break;
        }
        struct hm_dns_list_zone *zone = &list.zones[list.zones_count++];
        zone->zone = truncate_text(at->key);
        zone->index = at->index;
        list_zone_servers(records, hm_dns_copy_text(&arena, zone->zone), &arena, zone);
    }
    hm_dns_list_write(&list, &body);
    hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&body)});
}

/* Adds the serial, name count and age of a zone, if this node serves it. */
static void add_content(struct hm_dns *dns, const char *name, json_t *zones)
{
    const struct hm_dns_configured_zone *configured =
        hm_dns_zones_find(&dns->zones, hm_bytes_of_text(name));
    uint32_t serial = dns->serial + (configured ? configured->serial_base : 0);
    struct hm_dns_name apex;
    struct hm_dns_image *image = NULL;
    uint64_t age_s;
    if (!configured || !dns->map || hm_dns_name_parse(name, &apex) != HM_OK) {
        return;
    }
    const struct hm_dns_zone *zone = hm_dns_map_zone_of(dns->map, &apex);
    if (!zone || !hm_dns_name_equal(hm_dns_zone_name(zone), &apex)) {
        return;
    }
    if (configured->sources == HM_DNS_SOURCES_SECONDARY) {
        if (hm_dns_committed_image(dns, &apex, &image) != HM_OK) {
            return;
        }
        serial = hm_dns_image_serial(image);
        hm_dns_image_release(image);
    }
    size_t names = hm_dns_zone_name_count(zone, &age_s);
    json_object_set_new(zones, name,
                        json_pack("{s:I, s:I, s:I}", "serial", (json_int_t)serial, "names",
                                  (json_int_t)names, "age", (json_int_t)age_s));
}

static void reply_with_content(struct hm_dns *dns, const struct hm_role_request *request,
                               struct hm_bytes after)
{
    const struct hm_records *records = hm_module_records(dns->ctx);
    struct hm_dns_walk walk = hm_dns_walk(records, HM_DNS_SCOPE_ZONES, NULL);
    json_t *zones = json_object();
    const struct hm_module_record *at;
    walk.next_index = hm_module_records_after(records, &walk.scope, after);
    for (size_t i = 0; i < ZONES_PER_PAGE && (at = hm_dns_walk_next(&walk, NULL)); i++) {
        HM_LOCAL(hm_arena, arena);
        add_content(dns, hm_dns_copy_text(&arena, at->key), zones);
    }
    hm_dns_reply_json(dns, request->token, zones);
}

/* A list of names, "a, b", with the total number. */
struct names {
    struct hm_buf text;
    size_t count;
};

static void add_name(struct names *names, struct hm_bytes name)
{
    if (names->count++ < NAMES_IN_TEXT_MAX) {
        hm_buf_printf(&names->text, "%s%.*s", names->text.size ? ", " : "", HM_TEXT(name));
    }
}

/* Ends the list with the number of names that did not fit. */
static void end_names(struct names *names)
{
    if (names->count > NAMES_IN_TEXT_MAX) {
        hm_buf_printf(&names->text, " and %zu others", names->count - NAMES_IN_TEXT_MAX);
    }
}

/* ---- zones that not all servers have ---- */

static void reply_with_missing_zone(struct hm_dns *dns, const struct hm_role_request *request)
{
    const struct hm_records *records = hm_module_records(dns->ctx);
    struct hm_dns_walk walk = hm_dns_walk(records, HM_DNS_SCOPE_ZONES, NULL);
    json_t *zones = json_array();
    size_t count;
    struct hm_bytes *nodes = hm_dns_live_servers(records, &count);
    json_int_t more = 0;
    bool has_outage = false;
    json_t *unserved = json_array();
    for (struct hm_bytes key; hm_dns_walk_next(&walk, &key);) {
        HM_LOCAL(hm_arena, arena);
        const char *zone = hm_dns_copy_text(&arena, key);
        struct names sides[2] = {0}; /* servers without and with the zone */
        HM_EACH(nodes, count, node) {
            struct hm_bytes record_key = hm_dns_zone_key(&arena, zone, *node);
            bool has = hm_dns_record_find(records, HM_DNS_SCOPE_NAMED, record_key);
            add_name(&sides[has], *node);
        }
        if (sides[0].count > 0) {
            more++;
        }
        if (sides[0].count > 0 && sides[1].count == 0 &&
            json_array_size(unserved) < UNSERVED_ZONES_MAX) {
            json_array_append_new(unserved, json_sprintf("%.*s", display_size(key), zone));
        }
        /* A zone that no server has is an outage, so it takes precedence. */
        if (sides[0].count > 0 && (more == 1 || (sides[1].count == 0 && !has_outage))) {
            has_outage = sides[1].count == 0;
            json_array_clear(zones);
            end_names(&sides[0]);
            end_names(&sides[1]);
            json_array_append_new(zones,
                                  json_pack("{s:s, s:s, s:s}", "zone", zone, "has",
                                            sides[1].count ? hm_buf_text(&sides[1].text) : "none",
                                            "lacks", hm_buf_text(&sides[0].text)));
        }
        hm_buf_fini(&sides[0].text);
        hm_buf_fini(&sides[1].text);
    }
    hm_free(nodes);
    (void)json_object_set_new(json_array_get(zones, 0), "more", json_integer(more - 1));
    (void)json_object_set_new(json_array_get(zones, 0), "unserved", unserved);
    hm_dns_reply_json(dns, request->token, zones);
}

/* ---- deleting a zone ---- */

/* Lists the nodes that still serve the zone, and those that have failed. */
static void classify_zone_servers(const struct hm_dns_zone_server *zone_servers, size_t count,
                                  struct names *live, struct names *failed)
{
    for (size_t i = 0; i < count; i++) {
        if (zone_servers[i].counts) {
            add_name(zone_servers[i].failed ? failed : live, zone_servers[i].node);
        }
    }
    end_names(live);
    end_names(failed);
}

static void reply_with_plan(struct hm_dns *dns, const struct hm_role_request *request,
                            const struct hm_module_record *zone, const struct hm_buf *failed)
{
    HM_LOCAL(hm_arena, arena);
    bool is_signed =
        hm_dns_zone_option(hm_module_records(dns->ctx), hm_dns_copy_text(&arena, zone->key),
                           HM_DNS_OPTION_SIGNING, NULL);
    hm_dns_reply(
        dns, request->token, HM_OK,
        "Zone %.*s (log index %llu) is not configured on any DNS node. Its settings and static "
        "records will be deleted, and no new virtual hosts can be claimed in it.%s%s%.*s%s",
        display_size(zone->key), (const char *)zone->key.data, (unsigned long long)zone->index,
        is_signed ? " Its DNSSEC keys will be deleted: first remove the DS record from the parent "
                    "zone, and wait two days."
                  : "",
        failed->size ? " " : "", HM_TEXT(*failed),
        failed->size ? " had the zone configured and failed. A node that returns with that "
                       "configuration creates the zone again."
                     : "");
}

/* A record that is deleted with a zone. */
struct deleted_record {
    const char *scope;
    struct hm_bytes key;
    /* The node that the record belongs to; NULL: it belongs to the zone. */
    const struct hm_dns_zone_server *zone_server;
};

/* The tables with records of a zone, in the order of deletion. The zone itself goes last. */
static const char *const leaving_scopes[] = {HM_DNS_SCOPE_NAMED, HM_DNS_SCOPE_RECORDS,
                                             HM_DNS_SCOPE_FILES, HM_DNS_SCOPE_OPTIONS,
                                             HM_SCOPE_VHOSTS_ALLOW};

/* Lists all records to delete, in order: server records, static records, configured records, and
 * the zone itself. The caller frees the list. */
static struct deleted_record *list_leaving(const struct hm_records *records, struct hm_bytes zone,
                                           struct hm_arena *arena, size_t *count)
{
    const char *name = hm_dns_copy_text(arena, zone);
    const struct hm_dns_zone_server *zone_server = hm_dns_zone_servers(records, name, arena, count);
    struct deleted_record *all = NULL;
    *count = 0;
    for (size_t i = 0; i < HM_COUNT(leaving_scopes); i++) {
        struct hm_dns_walk walk = hm_dns_walk(records, leaving_scopes[i], name);
        const struct hm_module_record *at;
        while ((at = hm_dns_walk_next(&walk, NULL))) {
            const struct hm_dns_zone_server *server = NULL;
            if (i == 0) { /* the scope of the server records */
                server = zone_server++;
            }
            HM_APPEND(all, *count) = (struct deleted_record){leaving_scopes[i], at->key, server};
        }
    }
    HM_APPEND(all, *count) = (struct deleted_record){HM_DNS_SCOPE_ZONES, zone, NULL};
    return all;
}

/* Returns the number of records to delete in the next write. A large zone needs several writes.
 * Its server records go first, because a node that still serves the zone would write its record
 * again. Static records follow, and the last write has the zone and its configured records. A
 * partly deleted zone therefore still works. */
static size_t of_next_write(size_t count)
{
    if (count <= HM_DNS_CHANGES_MAX) {
        return count;
    }
    return hm_min(count - HM_DNS_CHANGES_MAX, HM_DNS_CHANGES_MAX - 1);
}

static hm_dns_reply_handler forget_zone;

/* Sends the next write, on condition that the zone has not changed, and that none of its former
 * servers has returned. A node that starts to serve it meanwhile, and is not seen here yet, creates
 * it again. */
static void write_next(struct hm_dns *dns, const struct hm_role_request *request,
                       const struct hm_module_record *zone, hm_ms until)
{
    HM_LOCAL(hm_arena, arena);
    size_t count;
    HM_AUTO_FREE struct deleted_record *all =
        list_leaving(hm_module_records(dns->ctx), zone->key, &arena, &count);
    size_t take = of_next_write(count);
    struct hm_module_write write = hm_dns_write_new(&arena, take + 1);
    hm_dns_write_if(&write, HM_DNS_SCOPE_ZONES, zone->key, zone->index);
    for (size_t i = 0; i < take; i++) {
        hm_dns_write_change(&write, all[i].scope, all[i].key, false, (struct hm_bytes){0});
        if (all[i].zone_server) {
            hm_dns_write_if(&write, HM_SCOPE_CONSUMERS, all[i].zone_server->node,
                            all[i].zone_server->consumer);
        }
    }
    hm_dns_reply_when_written(
        dns, request, &write, until,
        &(struct hm_dns_write_reply){
            .conflict = "the zone or its list of DNS nodes was changed concurrently: check "
                        "`hivemind dns zones`",
            .check = "run `hivemind dns zones` to check whether the zone still exists",
            .retry = take < count ? forget_zone : NULL,
            .retry_status = HM_OK,
        });
}

/* Called again after each write, until the zone itself is deleted. */
static bool forget_zone(struct hm_dns *dns, const struct hm_role_request *request, hm_ms until)
{
    struct hm_module_ctx *ctx = dns->ctx;
    struct hm_dns_zone_operation requested;
    (void)hm_dns_zone_operation_read(request->body, NULL, &requested);
    const struct hm_records *records = hm_module_records(ctx);
    const struct hm_module_record *zone =
        hm_dns_record_find(records, HM_DNS_SCOPE_ZONES, requested.zone);
    HM_LOCAL(hm_arena, arena);
    struct names live = {0};
    struct names failed = {0};
    size_t count;
    const struct hm_dns_zone_server *zone_servers =
        hm_dns_zone_servers(records, hm_dns_copy_text(&arena, requested.zone), &arena, &count);
    classify_zone_servers(zone_servers, count, &live, &failed);
    /* This node serves it, but has not committed that yet. */
    if (live.count == 0 && hm_dns_zones_find(&dns->zones, requested.zone)) {
        add_name(&live, hm_bytes_of_text(hm_module_name(ctx)->text));
    }
    if (!zone) {
        hm_dns_reply(dns, request->token, HM_NOT_FOUND,
                     "zone %.*s does not exist. Run `hivemind dns zones` to list the zones",
                     display_size(requested.zone), (const char *)requested.zone.data);
    } else if (live.count) {
        hm_dns_reply(dns, request->token, HM_DENIED,
                     "zone %.*s is still configured on %.*s. Remove it from dns.zones there and "
                     "reload (systemctl reload, or SIGHUP). A node that will not return stops "
                     "counting after `hivemind leave`, or when it is detected as failed",
                     display_size(requested.zone), (const char *)requested.zone.data,
                     HM_TEXT(live.text));
    } else if (!requested.now) {
        reply_with_plan(dns, request, zone, &failed.text);
    } else {
        write_next(dns, request, zone, until);
    }
    hm_buf_fini(&live.text);
    hm_buf_fini(&failed.text);
    return true;
}

/* ---- hooks ---- */

static bool handle_request(struct hm_dns *dns, const struct hm_role_request *request)
{
    struct hm_module_ctx *ctx = dns->ctx;
    struct hm_dns_zone_operation requested;
    struct hm_dns_zones_request page;
    if (!dns->complete) {
        hm_dns_reply(dns, request->token, HM_NOT_READY,
                     "this node has not loaded the cluster's zones yet. Try again, or run "
                     "`hivemind status` for details");
    } else if (request->number == HM_DNS_REQUEST_ZONES &&
               hm_dns_zones_request_read(request->body, NULL, &page)) {
        reply_with_zones(ctx, request, page.after);
    } else if (request->number == HM_DNS_REQUEST_MISSING_ZONE) {
        reply_with_missing_zone(dns, request);
    } else if (request->number == HM_DNS_REQUEST_CONTENT &&
               hm_dns_zones_request_read(request->body, NULL, &page)) {
        reply_with_content(dns, request, page.after);
    } else if (request->number == HM_DNS_REQUEST_FORGET &&
               hm_dns_zone_operation_read(request->body, NULL, &requested)) {
        (void)forget_zone(dns, request, hm_dns_reply_until(dns, request, requested.timeout_ms));
    } else {
        hm_dns_reply(dns, request->token, HM_BAD_BYTES,
                     "the dns role of this node does not support the request, probably because it "
                     "runs a different release");
    }
    return true;
}

const struct hm_dns_subsystem hm_dns_subsystem_zone_requests = {.requested = handle_request};
