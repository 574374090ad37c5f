/* The read-only routes of Consul's API for services, their health, and nodes. */
#include "modules/extensions/consul/catalog.h"

#include "core/base/release.h"
#include "core/wire/member_states.h"
#include "modules/lib/output/show.h"
#include "modules/roles/http/routes/checks.h"

#include <stdio.h>
#include <string.h>

#define DATACENTER "dc1" /* Consul's default data center name */
/* The Consul version that this API reports. Schedulers reject agents that are too old. */
#define VERSION "1.15.0"
/* Cache lifetime of a member list from the control plane, whose changes this node may not see. */
#define REMOTE_MEMBERS_MS 2000u

/* ---- a service ---- */

static bool has_prefix(const char *text, const char *with)
{
    return strncmp(text, with, strlen(with)) == 0;
}

json_t *hm_consul_tags_json(const struct hm_instance_view *instance)
{
    json_t *tags = json_array();
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(instance->tags, instance->tags_count, &at, tag);) {
        if (!has_prefix(tag, HM_HTTP_ID_TAG) && !has_prefix(tag, HM_CONSUL_META) &&
            !hm_check_tag_has_prefix(tag)) {
            json_array_append_new(tags, json_string(tag));
        }
    }
    return tags;
}

static json_t *meta_json(const struct hm_instance_view *instance)
{
    json_t *meta = json_object();
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(instance->tags, instance->tags_count, &at, tag);) {
        const char *value = strchr(tag, '=');
        if (has_prefix(tag, HM_CONSUL_META) && value) {
            char key[HM_TAG_BYTES_MAX + 1];
            const char *start = tag + strlen(HM_CONSUL_META);
            snprintf(key, sizeof key, "%.*s", (int)(value - start), start);
            json_object_set_new(meta, key, json_string(value + 1));
        }
    }
    return meta;
}

static json_t *ip_json(const struct hm_addr *addr)
{
    return json_string(HM_IP_TEXT(addr));
}

static json_t *weights_json(const struct hm_instance_view *instance)
{
    json_int_t weight = instance->weight / HM_SHOW_WEIGHT_UNIT;
    return json_pack("{s:I, s:I}", "Passing", weight ? weight : 1, "Warning", (json_int_t)1);
}

json_t *hm_consul_service_json(const struct hm_http_instance *service)
{
    const struct hm_instance_view *instance = service->instance;
    return json_pack("{s:s, s:s, s:o, s:o, s:o, s:i, s:o, s:b, s:s}", "ID", service->id, "Service",
                     instance->service.text, "Tags", hm_consul_tags_json(instance), "Meta",
                     meta_json(instance), "Address", ip_json(&instance->addr), "Port",
                     (int)instance->addr.port, "Weights", weights_json(instance),
                     "EnableTagOverride", 0, "Datacenter", DATACENTER);
}

/* ---- its health ---- */

const char *hm_consul_uuid(const struct hm_id *id, char out[HM_ID_TEXT_BYTES + 4])
{
    const char *text = HM_ID_TEXT(id);
    snprintf(out, HM_ID_TEXT_BYTES + 4, "%.8s-%.4s-%.4s-%.4s-%.12s", text, text + 8, text + 12,
             text + 16, text + 20);
    return out;
}

static json_t *node_json(const struct hm_id *id, const struct hm_name *name,
                         const struct hm_addr *addr)
{
    char text[HM_ID_TEXT_BYTES + 4];
    /* Java clients need both tagged addresses. */
    return json_pack("{s:s, s:s, s:o, s:s, s:{s:o, s:o}, s:{}}", "ID", hm_consul_uuid(id, text),
                     "Node", name->text, "Address", ip_json(addr), "Datacenter", DATACENTER,
                     "TaggedAddresses", "lan", ip_json(addr), "wan", ip_json(addr), "Meta");
}

static void add_health(const struct hm_http_call *call, const struct hm_http_instance *service,
                       json_t *list)
{
    const struct hm_instance_view *instance = service->instance;
    json_t *checks = json_array();
    hm_consul_add_checks(call, service, checks);
    json_array_append_new(list,
                          json_pack("{s:o, s:o, s:o}", "Node",
                                    node_json(&instance->host_id, &instance->host, &instance->addr),
                                    "Service", hm_consul_service_json(service), "Checks", checks));
}

/* The service as in Consul's catalog: node and service in one object. */
static void add_catalog(const struct hm_http_call *, const struct hm_http_instance *service,
                        json_t *list)
{
    const struct hm_instance_view *instance = service->instance;
    json_t *json = node_json(&instance->host_id, &instance->host, &instance->addr);
    json_object_del(json, "Meta");
    json_auto_t *more = json_pack("{s:{}, s:s, s:s, s:o, s:o, s:o, s:i, s:o, s:b}", "NodeMeta",
                                  "ServiceID", service->id, "ServiceName", instance->service.text,
                                  "ServiceTags", hm_consul_tags_json(instance), "ServiceMeta",
                                  meta_json(instance), "ServiceAddress", ip_json(&instance->addr),
                                  "ServicePort", (int)instance->addr.port, "ServiceWeights",
                                  weights_json(instance), "ServiceEnableTagOverride", 0);
    json_object_update(json, more);
    json_array_append_new(list, json);
}

/* ---- services ---- */

const char *hm_consul_argument(const struct hm_http_call *call, const char *name)
{
    return hm_conf_row(&call->route->parameters, name) ? hm_conf_text(call->values, name) : NULL;
}

bool hm_consul_has_parameter(const struct hm_http_call *call, const char *name)
{
    const char *text = hm_consul_argument(call, name);
    return text && (!*text || !strchr("fF0", *text));
}

static const struct hm_conf_node *find_first_tag(const struct hm_http_call *call)
{
    return hm_conf_row(&call->route->parameters, "tag") ? hm_conf_first(call->values, "tag") : NULL;
}

static bool has_tags(const struct hm_http_call *call, const struct hm_instance_view *instance)
{
    bool all = true;
    for (const struct hm_conf_node *tag = find_first_tag(call); tag && all; tag = tag->next) {
        char has[HM_TAG_BYTES_MAX + 1];
        all = false;
        for (uint32_t at = 0;
             !all && hm_tags_next(instance->tags, instance->tags_count, &at, has);) {
            all = strcasecmp(has, tag->text) == 0;
        }
    }
    return all;
}

/* Returns true if the instance matches the request's tag, passing and node filters. */
static bool matches_filters(const struct hm_http_call *call, const struct hm_http_instance *service)
{
    const char *node = hm_consul_argument(call, "node");
    return has_tags(call, service->instance) &&
           (service->instance->passing || !hm_consul_has_parameter(call, "passing")) &&
           (!node || strcasecmp(service->instance->host.text, node) == 0);
}

/* Prints instances in the catalog, health or checks format. */
static void print_instances(struct hm_http_call *call, const struct hm_instances_reply *page)
{
    void (*add)(const struct hm_http_call *, const struct hm_http_instance *, json_t *);
    if (strstr(call->route->path, "/catalog/")) {
        add = add_catalog;
    } else if (strstr(call->route->path, "/health/service/")) {
        add = add_health;
    } else {
        add = hm_consul_add_checks;
    }
    struct hm_json_printer *printer = hm_http_listing_items(call);
    struct hm_http_instance_walk walk = {.reply = page};
    struct hm_http_instance service;
    json_auto_t *items = json_array();
    while (hm_http_instances_next(&walk, &service)) {
        if (matches_filters(call, &service)) {
            add(call, &service, items);
        }
        for (size_t i = 0; i < json_array_size(items); i++) {
            hm_json_printer_add_item(printer, json_incref(json_array_get(items, i)));
        }
        json_array_clear(items);
    }
}

/* Lists the instances of one service, of one node, or of all services. As in Consul, an unknown
 * service has an empty list. */
static void get_instances(struct hm_http_call *call, const struct hm_message *reply)
{
    const char *node = hm_consul_argument(call, "node");
    struct hm_instances_page_query filter =
        hm_http_listing_filter(call, hm_consul_argument(call, "service"));
    filter.host = hm_name_of(node ? node : "");
    /* Whether a marked instance passes depends on the other instances with the tag. */
    const struct hm_conf_node *tag = find_first_tag(call);
    if (tag && strlen(tag->text) <= HM_NAME_MAX) {
        filter.tag = hm_name_of(tag->text);
    }
    bool wants_outputs =
        !strstr(call->route->path, "/catalog/") && !hm_consul_has_parameter(call, "passing");
    struct hm_message outcome;
    if (hm_http_list_with_checks(call, reply, &filter, wants_outputs, print_instances, &outcome) &&
        (hm_http_listing_is_unknown(&outcome) ||
         !hm_http_refused(call, &outcome, HM_MSG_instances_reply))) {
        hm_http_listing_respond_items(call);
    }
}

/* Adds each service to the listing's object, with a set whose keys are the tags. */
static void collect_tags(struct hm_http_call *call, const struct hm_instances_reply *page)
{
    HM_EACH(page->instances, page->instances_count, instance) {
        json_t *set = json_object_get(call->listing->object, instance->service.text);
        if (!set) {
            set = json_object();
            json_object_set_new_nocheck(call->listing->object, instance->service.text, set);
        }
        json_auto_t *tags = instance->tags_count ? hm_consul_tags_json(instance) : NULL;
        for (size_t i = 0; i < json_array_size(tags); i++) {
            json_object_set_new(set, json_string_value(json_array_get(tags, i)), json_true());
        }
    }
}

/* Answers {"web": ["v1", "v2"]}: each service with the tags of all its instances. */
static void get_services(struct hm_http_call *call, const struct hm_message *reply)
{
    static const struct hm_instances_page_query all_instances;
    struct hm_message outcome;
    if (!hm_http_list_instances(call, reply, &all_instances, collect_tags, &outcome) ||
        hm_http_refused(call, &outcome, HM_MSG_instances_reply)) {
        return;
    }
    struct hm_json_printer *printer = &call->listing->printer;
    const char *name, *tag;
    json_t *set, *unused;
    hm_json_printer_open(printer, '{');
    json_object_foreach(call->listing->object, name, set) {
        hm_json_printer_begin_item(printer, name);
        hm_json_printer_open(printer, '[');
        json_object_foreach(set, tag, unused) {
            hm_json_printer_add_item(printer, json_string(tag));
        }
        hm_json_printer_close(printer, ']');
    }
    hm_json_printer_close(printer, '}');
    hm_http_listing_respond(call);
}

/* ---- nodes ---- */

static bool has_control(const struct hm_member *member)
{
    return HM_FIND(member->roles, member->roles_count, role, hm_name_is(&role->name, "control")) !=
           NULL;
}

static json_t *member_json(const struct hm_member *member)
{
    return json_pack("{s:s, s:o, s:i, s:{s:s, s:s, s:s, s:s}, s:i}", "Name", member->name.text,
                     "Addr", ip_json(&member->addr), "Port", (int)member->addr.port, "Tags", "role",
                     has_control(member) ? "consul" : "node", "dc", DATACENTER, "build", VERSION,
                     "vsn", "2", "Status", 1);
}

/* The state of a request for members. */
struct node_lookup {
    bool has_queried_control;
    bool is_found;
    struct hm_member member; /* without its roles */
};

static struct node_lookup *lookup_of(struct hm_http_call *call)
{
    if (!call->own) {
        call->own = hm_arena_alloc(&call->arena, 1, sizeof(struct node_lookup));
    }
    return call->own;
}

/* Queries the control plane and returns true if this node knows only some members. */
static bool is_completed_by_control(struct hm_http_call *call,
                                    const struct hm_members_reply *members)
{
    if (members->reason.size == 0 || lookup_of(call)->has_queried_control) {
        return false;
    }
    lookup_of(call)->has_queried_control = true;
    hm_http_limit_sharing(call, REMOTE_MEMBERS_MS);
    hm_http_query(call, &HM_MSG(members_query, .all = true), 0);
    return true;
}

/* Lists the members in the catalog or agent format. */
static void get_nodes(struct hm_http_call *call, const struct hm_message *reply)
{
    if (!hm_http_query_once(call, reply, &HM_MSG(members_query), HM_MSG_members_reply)) {
        return;
    }
    if (is_completed_by_control(call, &reply->members_reply)) {
        return;
    }
    bool of_agent = strstr(call->route->path, "/agent/");
    struct hm_buf body = {0};
    struct hm_json_printer printer = {.out = &body};
    hm_json_printer_open(&printer, '[');
    HM_EACH(reply->members_reply.members, reply->members_reply.members_count, view) {
        const struct hm_member *member = &view->member;
        hm_json_printer_add_item(&printer,
                                 of_agent ? member_json(member)
                                          : node_json(&member->id, &member->name, &member->addr));
    }
    hm_json_printer_close(&printer, ']');
    hm_buf_append_text(&body, "\n");
    hm_http_respond_bytes(call, 200, hm_http_media_type(call), &body);
}

static void collect_node_services(struct hm_http_call *call, const struct hm_instances_reply *page)
{
    const struct node_lookup *lookup = call->own;
    struct hm_http_instance_walk walk = {.reply = page};
    struct hm_http_instance service;
    while (hm_http_instances_next(&walk, &service)) {
        if (hm_name_equal_nocase(&service.instance->host, &lookup->member.name)) {
            json_object_set_new(call->listing->object, service.id,
                                hm_consul_service_json(&service));
        }
    }
}

/* Returns true if the member was found. Otherwise queries the control plane, or responds. */
static bool find_member(struct hm_http_call *call, const struct hm_members_reply *members)
{
    struct node_lookup *lookup = call->own;
    const struct hm_name name = hm_name_of(hm_consul_argument(call, "node"));
    const struct hm_member_view *found = HM_FIND(members->members, members->members_count, view,
                                                 hm_name_equal_nocase(&view->member.name, &name));
    if (found) {
        lookup->is_found = true;
        lookup->member =
            (struct hm_member){found->member.id, found->member.name, found->member.addr};
    } else if (!is_completed_by_control(call, members)) {
        hm_http_respond(call, 200, json_null());
    }
    return found;
}

/* A member with its services: {"Node": {..}, "Services": {"web": {..}}}, or null. */
static void get_node(struct hm_http_call *call, const struct hm_message *reply)
{
    const struct node_lookup *lookup = lookup_of(call);
    if (!lookup->is_found &&
        !(hm_http_query_once(call, reply, &HM_MSG(members_query), HM_MSG_members_reply) &&
          find_member(call, &reply->members_reply))) {
        return;
    }
    const struct hm_member *member = &lookup->member;
    const struct hm_instances_page_query filter = {.host = member->name};
    struct hm_message outcome;
    if (hm_http_list_instances(call, reply, &filter, collect_node_services, &outcome) &&
        !hm_http_refused(call, &outcome, HM_MSG_instances_reply)) {
        hm_http_respond(call, 200,
                        json_pack("{s:o, s:O}", "Node",
                                  node_json(&member->id, &member->name, &member->addr), "Services",
                                  call->listing->object));
    }
}

static json_t *self_json(const struct hm_member *self)
{
    char id[HM_ID_TEXT_BYTES + 4];
    return json_pack("{s:{s:s, s:s, s:s, s:s, s:s, s:b}, s:o, s:{}, s:{s:{s:s}}}", "Config",
                     "Datacenter", DATACENTER, "NodeName", self->name.text, "NodeID",
                     hm_consul_uuid(&self->id, id), "Version", VERSION, "Revision",
                     "hivemind-" HM_VERSION, "Server", has_control(self), "Member",
                     member_json(self), "Meta", "Stats", "consul", "server",
                     has_control(self) ? "true" : "false");
}

static void get_self(struct hm_http_call *call, const struct hm_message *reply)
{
    struct hm_message query = HM_MSG(members_query, .role = hm_name_of("http"));
    if (hm_http_query_once(call, reply, &query, HM_MSG_members_reply)) {
        const struct hm_members_reply *members = &reply->members_reply;
        const struct hm_member_view *self =
            HM_FIND(members->members, members->members_count, view,
                    hm_member_states_have(view->state, HM_MEMBER_IS_SELF));
        if (self) {
            hm_http_respond(call, 200, self_json(&self->member));
        } else {
            hm_http_refuse(call, 503, "this node has not joined a cluster yet");
        }
    }
}

static void get_leader(struct hm_http_call *call, const struct hm_message *reply)
{
    if (!hm_http_query_once(call, reply, &HM_MSG(control_query), HM_MSG_control_reply)) {
        return;
    }
    const struct hm_control_node *leader =
        HM_FIND(reply->control_reply.nodes, reply->control_reply.nodes_count, node, node->leads);
    hm_http_respond(call, 200, json_string(leader ? HM_ADDR_TEXT(&leader->addr) : ""));
}

static void get_datacenters(struct hm_http_call *call, const struct hm_message *)
{
    hm_http_respond(call, 200, json_pack("[s]", DATACENTER));
}

/* ---- the table ---- */

const char *const hm_consul_datacenters[] = {DATACENTER, NULL};
static const char *const states[] = {"any", "passing", "warning", "critical", NULL};

/* Consistency parameters. They have no effect, because responses come from this node's
 * continuously updated copy of the state. */
/* clang-format off */
#define HINT(word) {word, HM_CONF_TEXT, .help = "accepted and ignored"}
#define COMMON_KEYS                                                                                  \
    {"index", HM_CONF_INTEGER, .help = "X-Consul-Index of the previous response"},       \
    {"wait", HM_CONF_DURATION, .help = "how long to wait for a change"},          \
    HM_CONSUL_DC, HINT("stale"), HINT("consistent"), HINT("cached"), HINT("near"), HINT("pretty")
#define SERVICE_KEY {"service", HM_CONF_TEXT, .min = 1, .max = HM_NAME_MAX, .help = "name to look up"}
#define TAG_KEY {"tag", HM_CONF_TEXT, HM_CONF_LIST, .help = "return only instances that have all of these tags"}
/* clang-format on */

static const struct hm_conf_key common_keys[] = {COMMON_KEYS};
static const struct hm_conf_key members_keys[] = {HINT("segment"), HINT("wan"), COMMON_KEYS};
static const struct hm_conf_key health_keys[] = {
    SERVICE_KEY,
    TAG_KEY,
    {"passing", HM_CONF_TEXT, .help = "return only instances that receive traffic"},
    COMMON_KEYS};
static const struct hm_conf_key service_keys[] = {SERVICE_KEY, TAG_KEY, COMMON_KEYS};
static const struct hm_conf_key node_keys[] = {
    {"node", HM_CONF_TEXT, .min = 1, .max = HM_NAME_MAX, .help = "name to look up"}, COMMON_KEYS};
static const struct hm_conf_key checks_keys[] = {SERVICE_KEY, COMMON_KEYS};
static const struct hm_conf_key state_keys[] = {
    {"state", HM_CONF_CHOICE, .choices = states, .help = "health check state"}, COMMON_KEYS};

#define READ(what, keys, handler, same, summary, response)        \
    {.method = "GET",                                             \
     .path = "/v1/" what,                                         \
     .right = HM_HTTP_READ,                                       \
     .shared = same,                                              \
     .help = summary,                                             \
     .parameters = {keys, HM_COUNT(keys), "Request parameters."}, \
     .handle = handler,                                           \
     .example = "$URL/v1/" what,                                  \
     .answer = response}

const struct hm_http_route hm_consul_reads[] = {
    READ("health/service/{service}", health_keys, get_instances, true,
         "list the instances of a service with their node and health", "[]"),
    READ("health/checks/{service}", checks_keys, get_instances, true,
         "list the health checks of a service", "[]"),
    READ("health/node/{node}", node_keys, get_instances, true, "list the health checks of a node",
         "[]"),
    READ("health/state/{state}", state_keys, get_instances, true,
         "list the health checks in a given state", "[]"),
    READ("catalog/services", common_keys, get_services, true, "list services and their tags", "{}"),
    READ("catalog/service/{service}", service_keys, get_instances, true,
         "list the instances of a service", "[]"),
    READ("catalog/nodes", common_keys, get_nodes, true, "list the cluster members", "[]"),
    READ("catalog/datacenters", common_keys, get_datacenters, false, "list the data centers",
         "[\"dc1\"]"),
    READ("catalog/node/{node}", node_keys, get_node, false, "get a node and its services", "{}"),
    READ("agent/members", members_keys, get_nodes, false, "list the cluster members", "[]"),
    READ("agent/self", common_keys, get_self, false, "get information about this node", "{}"),
    READ("status/leader", common_keys, get_leader, false, "get the address of the leader",
         "\"10.0.0.5:9610\""),
    {0},
};
