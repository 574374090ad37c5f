/* Explains the answer for a name, for the path /dns/why/{name} of the HTTP API and for `hivemind
 * dns query`. */

#include "core/private_api/site_calls.h"
#include "core/service/instance_entry.h"
#include "core/service/refusing_port.h"
#include "core/service/site_settings.h"
#include "core/sites/site_structs.h"
#include "dns_processor/adapter/catalog_sync.h"
#include "dns_processor/adapter/cluster_view.h"
#include "dns_processor/adapter/role_records.h"
#include "dns_processor/protocol/messages.h"
#include "dns_processor/records/ldns_records.h"
#include "dns_processor/records/record_printer.h"
#include "dns_processor/role/peers.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/server/query_handler.h"
#include "dns_processor/wire/record_types.h"
#include <hivemind/dns_requests.h>
#include <hivemind/http.h>

#include <jansson.h>
#include <stdio.h>
#include <string.h>

static const char *const holders[] = {
    [HM_DNS_HOLDER_NONE] = "none",
    [HM_DNS_HOLDER_HOST] = "host",
    [HM_DNS_HOLDER_NAMESERVER] = "nameserver",
    [HM_DNS_HOLDER_SERVICE] = "service",
    [HM_DNS_HOLDER_VHOST] = "vhost",
    [HM_DNS_HOLDER_RECORDS] = "records",
};

#define INSTANCES_MAX 1000u /* maximum number of instances listed in an explanation */
#define SITES_MAX     64u

/* ---- the answer ---- */

/* Resolves a query as the server would over TCP, so that the response is not truncated. */
static size_t resolve_query(const struct hm_dns_map *map, const struct hm_dns_name *name,
                            uint16_t type, uint8_t *out)
{
    uint8_t query[HM_DNS_HEADER_SIZE + HM_DNS_NAME_MAX + 4] = {[5] = 1};
    size_t end = HM_DNS_HEADER_SIZE + (size_t)name->size;
    HM_AUTO_FREE struct hm_dns_answerer *answerer = hm_alloc(1, sizeof *answerer);
    answerer->map = map;
    answerer->udp_payload = HM_DNS_UDP_MIN;
    memcpy(query + HM_DNS_HEADER_SIZE, name->wire, name->size);
    hm_dns_put16(query + end, type);
    hm_dns_put16(query + end + 2, HM_DNS_CLASS_IN);
    urcu_qsbr_thread_online();
    size_t size = hm_dns_answer(answerer, (struct hm_bytes){query, end + 4}, true, out).size;
    urcu_qsbr_thread_offline();
    return size;
}

/* The answer section of a response. */
struct answer {
    struct answer_record {
        struct hm_dns_record_head head;
        struct hm_bytes rdata;
    } *records;
    size_t count;
};

/* Decodes the answer section into `arena`. Returns false if the response has no valid header. */
static bool decode_answer(struct hm_bytes message, struct hm_arena *arena, struct answer *out)
{
    struct hm_dns_decoder decoder;
    HM_LOCAL(hm_buf, rdata);
    if (!hm_ldns_seek_answers(message, &decoder)) {
        return false;
    }
    size_t count = hm_dns_get16(message.data + 6);
    *out = (struct answer){.records = hm_arena_alloc(arena, count, sizeof *out->records)};
    while (out->count < count && hm_ldns_read(&decoder, &out->records[out->count].head, &rdata)) {
        out->records[out->count++].rdata = hm_arena_copy(arena, hm_buf_view(&rdata));
    }
    return true;
}

/* Returns an array of strings such as "web.corp.internal. 5 IN A 10.0.0.5". */
static json_t *list_records(const struct answer *answer)
{
    json_t *records = json_array();
    HM_LOCAL(hm_buf, text);
    HM_EACH(answer->records, answer->count, record) {
        const struct hm_dns_record_head *head = &record->head;
        hm_buf_clear(&text);
        hm_dns_print_name(&head->name, &text);
        hm_buf_printf(&text, " %u IN %s ", head->ttl, HM_DNS_TYPE_TEXT(head->type));
        hm_dns_print_data(head->type, record->rdata, &text);
        json_array_append_new(records, json_stringn((const char *)text.data, text.size));
    }
    return records;
}

/* ---- why each instance is included or omitted ---- */

struct trace {
    struct answer answer;
    uint16_t type;
    bool proxied;                 /* the answer has the addresses of nginx members */
    bool is_other_type;           /* the name has records, but none of `type` */
    const struct hm_name *tag;    /* tag in the name; empty: none */
    struct hm_site_selector site; /* its name is empty unless the name is a virtual host */
    const struct hm_dns_tag_filter *tag_filter;
    json_t *instances;
};

/* Returns true if the answer has a record of this instance: its address, or its port and host
 * (SRV). */
static bool is_answered(struct trace *trace, const struct hm_module_instance *instance)
{
    size_t ip_size = hm_addr_ip_bytes(instance->addr);
    const struct hm_name host = hm_dns_host_of(instance);
    HM_EACH(trace->answer.records, trace->answer.count, record) {
        const uint8_t *data = record->rdata.data;
        size_t size = record->rdata.size;
        bool is_srv = record->head.type == HM_DNS_SRV && size > 7U + host.size;
        if (is_srv ? hm_dns_get16(data + 4) == instance->addr->port && data[6] == host.size &&
                         strncasecmp((const char *)data + 7, host.text, host.size) == 0
                   : size == ip_size && memcmp(data, instance->addr->ip, size) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns true if the instance has the tag, or if `tag` is empty. */
static bool has_tag(const struct hm_module_instance *instance, const struct hm_name *tag)
{
    struct hm_dns_tag_filter tagged = {.limited = tag->size > 0, .count = 1, .tags = {*tag}};
    return hm_dns_tag_filter_accepts(&tagged, instance->tags, instance->tag_count);
}

static const char *explain_absence(const struct trace *trace,
                                   const struct hm_module_instance *instance)
{
    if (*instance->reason) {
        return instance->reason;
    }
    if (!hm_dns_tag_filter_accepts(trace->tag_filter, instance->tags, instance->tag_count)) {
        return "has none of the tags that the zone publishes";
    }
    if (!has_tag(instance, trace->tag)) {
        return "does not have the requested tag";
    }
    if (trace->site.destination.name.size &&
        !hm_module_site_selects(&trace->site, instance->service)) {
        return "announced for other virtual hosts of the service";
    }
    if (trace->proxied) {
        return "the name resolves to nginx, which proxies to this instance";
    }
    if (hm_tags_have_backup((const struct hm_label *)(const void *)instance->tags,
                            instance->tag_count)) {
        return "a backup: returned only while no other instance is healthy";
    }
    if (trace->type != HM_DNS_SRV &&
        trace->type != (instance->addr->family == 4 ? HM_DNS_A : HM_DNS_AAAA)) {
        return "has no address of the requested type";
    }
    if (trace->is_other_type) {
        return "this name has only other record types, such as SRV";
    }
    if (hm_service_refuses(hm_module_hosts_service(instance))) {
        return "its port refuses connections: returned only while no other instance works";
    }
    return "max_answers reached: returned in other answers";
}

static void trace_instance(void *context, const struct hm_module_instance *instance)
{
    struct trace *trace = context;
    if (json_array_size(trace->instances) < INSTANCES_MAX) {
        bool answered =
            hm_dns_tag_filter_accepts(trace->tag_filter, instance->tags, instance->tag_count) &&
            is_answered(trace, instance);
        const char *reason = answered ? instance->reason : explain_absence(trace, instance);
        json_array_append_new(trace->instances,
                              json_pack("{s:s, s:s, s:b, s:s}", "host", instance->host->text,
                                        "addr", HM_ADDR_TEXT(instance->addr), "returned", answered,
                                        "reason", reason));
    }
}

/* ---- the source of the answer ---- */

/* The source of a name's records. */
struct source {
    const char *holder;
    /* Name of the wildcard or DNAME that answers for this name; "": none. */
    char records_of[HM_DNS_NAME_TEXT_BYTES];
    struct hm_name service;
    struct hm_name tag; /* tag of the instances in the answer; empty: all instances */
};

/* Writes `prefix` and the name of a tree node to `text`. */
static void name_node(const struct hm_dns_node *node, const char *prefix,
                      char text[HM_DNS_NAME_TEXT_BYTES])
{
    struct hm_dns_name name = {.size = node->name_size};
    memcpy(name.wire, node->name, node->name_size);
    (void)snprintf(text, HM_DNS_NAME_TEXT_BYTES, "%s%s", prefix, HM_DNS_NAME_TEXT(&name));
}

/* Finds the source for a name without a node, like the lookup in query_handler.c: a wildcard or
 * DNAME above it, the address of a host, or only its zone. */
static void find_other_source(const struct hm_dns_map *map, const struct hm_dns_zone *zone,
                              const struct hm_dns_name *name, struct source *out)
{
    struct hm_bytes at = hm_dns_name_bytes(name);
    const struct hm_dns_node *node = hm_dns_map_at(map, at);
    if (hm_dns_zone_is_delegated(zone)) {
        out->holder = "delegation";
        return;
    }
    if (node) {
        if (hm_dns_node_find_set(node, HM_DNS_PTR)) {
            out->holder = "host";
        } else if (hm_dns_name_equal(name, hm_dns_zone_name(zone))) {
            out->holder = "zone";
        } else {
            out->holder = "none";
        }
        return;
    }
    while (!node) { /* the apex always has a node */
        at = hm_dns_name_parent(at);
        node = hm_dns_map_at(map, at);
    }
    bool is_dname = hm_dns_node_find_set(node, HM_DNS_DNAME);
    if (is_dname || hm_dns_map_wildcard(map, node)) {
        out->holder = "records";
        name_node(node, is_dname ? "" : "*.", out->records_of);
    }
}

/* Finds the source for record types that are not generated from the catalog: the zone's SOA and
 * NS records, or static records. Returns false if there is no such source. */
static bool find_source_of_type(const struct hm_dns_map *map, const struct hm_dns_zone *zone,
                                const struct hm_dns_name *name, uint16_t type, struct source *out)
{
    bool is_apex = hm_dns_name_equal(name, hm_dns_zone_name(zone));
    if (type == HM_DNS_SOA || type == HM_DNS_NS) {
        if (is_apex && !hm_dns_zone_is_delegated(zone)) {
            out->holder = "zone";
        }
        return strcmp(out->holder, "zone") == 0;
    }
    bool is_generated_type = type == HM_DNS_A || type == HM_DNS_AAAA || type == HM_DNS_SRV ||
                             type == HM_DNS_PTR || type == HM_DNS_TXT;
    if (type == 0 || is_generated_type || hm_dns_zone_is_delegated(zone)) {
        return false;
    }
    urcu_qsbr_thread_online();
    const struct hm_dns_node *node = hm_dns_map_at(map, hm_dns_name_bytes(name));
    bool found = hm_dns_node_find_set(node, type);
    urcu_qsbr_thread_offline();
    if (found) {
        out->holder = holders[HM_DNS_HOLDER_RECORDS];
    }
    return found;
}

static json_t *list_tags(const struct hm_dns_tag_filter *tag_filter)
{
    json_t *tags = tag_filter->limited ? json_array() : json_null();
    for (uint32_t i = 0; i < tag_filter->count; i++) {
        json_array_append_new(tags, json_string(tag_filter->tags[i].text));
    }
    return tags;
}

static void find_source(const struct hm_dns_map *map, struct hm_dns_build *build,
                        const struct hm_dns_name *name, uint16_t type,
                        const struct hm_name *vhost_of, struct source *out)
{
    const struct hm_dns_zone *zone = hm_dns_map_zone_of(map, name);
    enum hm_dns_holder holder = hm_dns_build_vhost(build, HM_DNS_NAME_TEXT(name));
    *out = (struct source){.holder = holders[holder]};
    if (zone && !hm_dns_zone_soa(zone) && hm_dns_zone_signed(zone)) {
        out->holder = "secondary";
        return;
    }
    if (!zone || find_source_of_type(map, zone, name, type, out)) {
        return;
    }
    urcu_qsbr_thread_online();
    bool is_hidden = holder != HM_DNS_HOLDER_NONE && !hm_dns_map_at(map, hm_dns_name_bytes(name));
    if (is_hidden || holder == HM_DNS_HOLDER_NONE) {
        find_other_source(map, zone, name, out);
    } else if (holder == HM_DNS_HOLDER_VHOST) {
        out->service = *vhost_of;
    } else if (holder == HM_DNS_HOLDER_SERVICE) {
        out->service = build->service;
        out->tag = build->tag;
    }
    urcu_qsbr_thread_offline();
}

static void add_answer(const struct hm_module_ctx *ctx, const struct hm_dns_map *map,
                       const struct hm_dns_name *name, uint16_t type, const struct source *source,
                       const struct hm_dns_tag_filter *tag_filter, json_t *out)
{
    char text[HM_DNS_NAME_TEXT_BYTES];
    HM_AUTO_FREE uint8_t *packet = hm_alloc(1, HM_DNS_TCP_MAX);
    size_t size = resolve_query(map, name, type, packet);
    struct trace trace = {
        .type = type, .tag = &source->tag, .tag_filter = tag_filter, .instances = json_array()};
    HM_LOCAL(hm_arena, arena);
    if (decode_answer((struct hm_bytes){packet, size}, &arena, &trace.answer)) {
        HM_LOCAL(hm_dns_targets, proxies);
        hm_dns_cluster_proxies(ctx, &proxies);
        bool is_vhost = source->holder == holders[HM_DNS_HOLDER_VHOST];
        if (is_vhost) {
            trace.site = hm_module_site_selector(hm_module_records(ctx),
                                                 hm_bytes_of_text(hm_dns_name_format(name, text)),
                                                 &source->service);
        }
        trace.proxied = is_vhost && proxies.address_count > 0;
        urcu_qsbr_thread_online();
        const struct hm_dns_node *node = hm_dns_map_at(map, hm_dns_name_bytes(name));
        trace.is_other_type = node && !hm_dns_node_find_set(node, type);
        urcu_qsbr_thread_offline();
        json_object_set_new(out, "code",
                            json_string(hm_dns_counted_code(
                                hm_dns_code_index((enum hm_dns_rcode)(packet[3] & 15)))));
        json_object_set_new(out, "records", list_records(&trace.answer));
        if (source->service.size) {
            hm_module_instances(ctx, &source->service, trace_instance, &trace);
        }
    }
    json_object_set_new(out, "instances", trace.instances);
}

/* Returns the source to report if a role publishes the addresses of the name, or else NULL. */
static const char *find_role_source(struct hm_module_ctx *ctx, const struct hm_dns_zone *zone,
                                    const struct hm_dns_name *name)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_view view = hm_dns_cluster_view(ctx);
    struct hm_dns_static_records own;
    struct hm_dns_role_record record;
    char within[HM_DNS_NAME_TEXT_BYTES];
    const char *apex = HM_DNS_NAME_TEXT(hm_dns_zone_name(zone));
    (void)hm_dns_static_name(name, hm_dns_zone_name(zone), within);
    if (!view.own(view.context, apex, within, &arena, &own) || !own.has_role_addresses ||
        !hm_dns_role_record_find(hm_module_records(ctx), apex, hm_bytes_of_text(within), &record)) {
        return NULL;
    }
    return hm_name_is(&record.role, HM_DNS_FEDERATION_ROLE) ? "federation" : "role";
}

static json_t *describe_name(struct hm_module_ctx *ctx, const struct hm_dns_map *map,
                             struct hm_dns_build *build, const struct hm_dns_name *name,
                             uint16_t type)
{
    struct hm_name owner = {0};
    struct hm_dns_view view = hm_dns_cluster_view(ctx);
    HM_LOCAL(hm_dns_targets, hidden);
    struct source source;
    const char *text = HM_DNS_NAME_TEXT(name);
    const struct hm_dns_zone *zone = hm_dns_map_zone_of(map, name);
    (void)hm_module_vhost(ctx, hm_bytes_of_text(text), &owner);
    owner = hm_site_shown_service(&owner);
    const struct hm_dns_tag_filter *tag_filter = hm_dns_build_find_tag_filter(build, name);
    find_source(map, build, name, type, &owner, &source);
    if (tag_filter->limited && strcmp(source.holder, holders[HM_DNS_HOLDER_NONE]) == 0 &&
        view.service(ctx, &build->service, &hidden)) {
        source.service = build->service; /* the service exists, but the zone hides it */
    }
    bool wants_addresses = type == 0 || type == HM_DNS_A || type == HM_DNS_AAAA;
    const char *role_source = zone && wants_addresses ? find_role_source(ctx, zone, name) : NULL;
    if (role_source) {
        source = (struct source){.holder = role_source};
    }
    json_t *json =
        json_pack("{s:s, s:s?, s:s, s:s?, s:s?, s:s?, s:o}", "name", text, "zone",
                  zone ? HM_DNS_NAME_TEXT(hm_dns_zone_name(zone)) : NULL, "holder", source.holder,
                  "records_of", *source.records_of ? source.records_of : NULL, "service",
                  source.service.size ? source.service.text : NULL, "vhost_of",
                  owner.size ? owner.text : NULL, "shown_tags", list_tags(tag_filter));
    if (type) {
        add_answer(ctx, map, name, type, &source, tag_filter, json);
    }
    return json;
}

/* ---- requests ---- */

/* Replaces the local result with the result of a peer that serves the zone. */
static bool use_peer_result(json_t *found, const struct hm_name *, const struct hm_reply *reply)
{
    json_auto_t *reported = json_loadb((const char *)reply->body.data, reply->body.size, 0, NULL);
    bool has_zone = reply->status == HM_OK && json_is_string(json_object_get(reported, "zone"));
    if (has_zone) {
        json_object_clear(found);
        json_object_update(found, reported);
    }
    return has_zone;
}

/* Replies with the name's zone, the source of its records, and the service of a virtual host. If
 * the request has a type, adds the DNS answer and the reason why each instance is included or
 * omitted. Queries the peers if this node does not serve the zone. */
static void reply_with_explanation(struct hm_dns *dns, const struct hm_role_request *request)
{
    static const struct hm_dns_survey survey = {use_peer_result, hm_dns_reply_json};
    struct hm_dns_name name;
    json_auto_t *requested =
        json_loadb((const char *)request->body.data, request->body.size, 0, NULL);
    const char *text = json_string_value(json_object_get(requested, "name"));
    const char *type = json_string_value(json_object_get(requested, "type"));
    if (!text || hm_dns_name_parse(text, &name) != HM_OK) {
        hm_dns_reply(dns, request->token, HM_BAD_ARGUMENT, "invalid domain name");
    } else if (type && !hm_dns_type_read(type)) {
        hm_dns_reply(dns, request->token, HM_BAD_ARGUMENT,
                     "invalid record type: expected a type such as A, SRV or TYPE65280");
    } else {
        json_t *json = describe_name(dns->ctx, dns->map, dns->synthesis.build, &name,
                                     type ? hm_dns_type_read(type) : 0);
        if (hm_dns_map_zone_of(dns->map, &name) || hm_dns_is_from_peer(dns, request)) {
            hm_dns_reply_json(dns, request->token, json);
        } else {
            hm_dns_query_peers(dns, request, &survey, json);
        }
    }
}

/* Replies to `hivemind doctor` with the DNS answers for the cluster's virtual hosts. */
static void reply_with_vhosts(struct hm_dns *dns, const struct hm_role_request *request)
{
    struct hm_dns_walk walk = hm_dns_walk(hm_module_records(dns->ctx), HM_SCOPE_VHOSTS, NULL);
    json_t *sites = json_array();
    struct hm_bytes site;
    while (json_array_size(sites) < SITES_MAX && hm_dns_walk_next(&walk, &site)) {
        char text[HM_DNS_NAME_TEXT_BYTES];
        struct hm_dns_name name;
        snprintf(text, sizeof text, "%.*s", HM_TEXT(site));
        if (*text == '*' || hm_dns_name_parse(text, &name) != HM_OK ||
            !hm_dns_map_zone_of(dns->map, &name)) {
            continue; /* a wildcard, or not in a local zone */
        }
        json_t *json = describe_name(dns->ctx, dns->map, dns->synthesis.build, &name, HM_DNS_A);
        if (json_array_size(json_object_get(json, "records")) == 0) {
            json_decref(json);
            json = describe_name(dns->ctx, dns->map, dns->synthesis.build, &name, HM_DNS_AAAA);
        }
        json_object_del(json, "instances");
        json_array_append_new(sites, json);
    }
    hm_dns_reply_json(dns, request->token, sites);
}

static bool handle_request(struct hm_dns *dns, const struct hm_role_request *request)
{
    bool is_why = request->number == HM_DNS_REQUEST_WHY;
    bool taken = (is_why || request->number == HM_DNS_REQUEST_VHOSTS) && dns->complete;
    if (taken) {
        (void)hm_dns_catalog_sync_serves(dns); /* waits for pending map updates */
        if (is_why) {
            reply_with_explanation(dns, request);
        } else {
            reply_with_vhosts(dns, request);
        }
    }
    return taken;
}

const struct hm_dns_subsystem hm_dns_subsystem_answer_explanation = {.requested = handle_request};

/* ---- over HTTP ---- */

static const struct hm_conf_key parameters[] = {
    {"name", HM_CONF_TEXT, .required = true, .help = "the DNS name to explain"},
    {"type", HM_CONF_TEXT,
     .help = "record type, such as `A`. If set, the response also contains the DNS answer and the "
             "reason why each instance is included or omitted"},
};

static const struct hm_http_path paths[] = {
    {.method = "GET",
     .path = "/dns/why/{name}",
     .number = HM_DNS_REQUEST_WHY,
     .permission = HM_HTTP_READ,
     .help = "explain where the records of a DNS name come from: a host, a nameserver, a service, "
             "a virtual host, static records (`records_of` is the matching wildcard or DNAME), the "
             "zone itself, a delegation, a federation, another role, or none. `shown_tags` lists "
             "the tags that "
             "the zone publishes, or is null if the zone publishes all services and hosts",
     .parameters = {parameters, HM_COUNT(parameters), "The name to explain."},
     .example = "$URL/dns/why/web.corp.internal",
     .response = "{\"name\": \"web.corp.internal\", \"zone\": \"corp.internal\", "
                 "\"holder\": \"service\", \"records_of\": null, \"service\": \"web\", "
                 "\"vhost_of\": null, \"shown_tags\": null}"},
    {0},
};

const struct hm_http_routes hm_http_routes = {.abi = HM_ABI, .list = paths};
