/* Consul agent routes for registering this host's services. All registration data is stored in
 * service tags. */
#include "core/service/rule_tags.h"
#include "modules/extensions/consul/changes.h"
#include "modules/extensions/consul/consul.h"
#include "modules/roles/http/routes/checks.h"

#include <string.h>

/* ---- PUT /v1/agent/service/register ---- */

static bool is_same_instance(const struct hm_instance_view *instance,
                             const struct hm_consul_registration *read)
{
    struct hm_addr at = hm_tags_address(instance->tags, instance->tags_count);
    return hm_name_equal_nocase(&instance->service, &read->announce.service) &&
           hm_addr_same_ip(&at, &read->instance.addr) && instance->addr.port == read->announce.port;
}

/* Gives a registration the virtual hosts and --internal of the instance that it replaces, because
 * the API cannot express them. Returns false after refusing the request. */
static bool inherit_sites(struct hm_http_call *call, const struct hm_instance_view *replaced,
                          struct hm_announce *announce)
{
    struct hm_label *tags = hm_arena_alloc(&call->arena, HM_TAGS_MAX, sizeof *tags);
    uint32_t count = announce->tags_count;
    HM_LOCAL(hm_buf, why);
    for (uint32_t i = 0; i < count; i++) {
        tags[i] = announce->tags[i];
    }
    if (!hm_rule_tags_copy(replaced->tags, replaced->tags_count, tags, &count)) {
        hm_http_refuse(call, 400,
                       HM_TOO_MANY_TAGS
                       "; --internal of the replaced instance also counts as a tag",
                       HM_TAGS_MAX);
        return false;
    }
    /* The host refuses this, too, but only after the replaced instance was withdrawn. */
    if (hm_tags_have_removed(tags, count, &why)) {
        hm_http_refuse(call, 400, "cannot inherit the settings of the replaced instance: %s",
                       hm_buf_text(&why));
        return false;
    }
    announce->tags = tags;
    announce->tags_count = count;
    announce->vhosts =
        hm_arena_alloc(&call->arena, replaced->vhosts_count, sizeof *announce->vhosts);
    announce->vhosts_count = replaced->vhosts_count;
    for (uint32_t i = 0; i < replaced->vhosts_count; i++) {
        announce->vhosts[i].name = hm_arena_copy(&call->arena, replaced->vhosts[i].name);
    }
    return true;
}

/* Registers a service, replacing the service with the same ID. That may be a different service,
 * so the token must cover both. A service outside the scope that loses the ID stays registered. */
static void replace_service(struct hm_http_call *call, const struct hm_message *reply,
                            struct hm_consul_registration *read)
{
    struct hm_http_instance before;
    const struct hm_name *name = &read->announce.service;
    bool is_found = hm_http_instances_find(reply, read->id, call->grant, &before) &&
                    (!hm_http_wins_id(name->text, before.instance->service.text, read->id) ||
                     hm_http_grant_covers(call->grant, before.instance->service.text));
    /* The permission check is repeated so that a denial is logged. */
    if (is_found && (!hm_http_covers(call, before.instance->service.text) ||
                     !hm_http_covers(call, name->text))) {
        return;
    }
    const struct hm_instances_reply *own = &reply->instances_reply;
    const struct hm_instance_view *replaced =
        HM_FIND(own->instances, own->instances_count, one,
                one->vhosts_count && is_same_instance(one, read));
    if (!replaced && is_found && hm_name_equal_nocase(&before.instance->service, name)) {
        replaced = before.instance;
    }
    if (replaced && replaced->vhosts_count && !inherit_sites(call, replaced, &read->announce)) {
        return;
    }
    if (HM_FIND(own->instances, own->instances_count, one,
                one->vhosts_count && hm_name_equal_nocase(&one->service, name))) {
        hm_consul_ignore_refused_sites(call);
    }
    if (is_found && !is_same_instance(before.instance, read)) {
        /* The host refuses this, too, but only after the replaced instance was withdrawn. */
        HM_LOCAL(hm_buf, why);
        if (hm_check_tags_have_new_invalid(read->announce.tags, read->announce.tags_count, nullptr,
                                           0, &why)) {
            hm_http_refuse(call, 400, "%s", hm_buf_text(&why));
            return;
        }
        hm_consul_add_step(call, hm_consul_step(before.instance, HM_WITHDRAW));
    }
    hm_consul_register(call, read);
    hm_consul_change(call);
}

static void put_service(struct hm_http_call *call, const struct hm_message *reply)
{
    struct hm_consul_registration read;
    struct hm_consul_refusal refusal = {0};
    json_auto_t *body = hm_consul_query_local_services(call, reply) ? hm_consul_body(call) : NULL;
    if (body &&
        !hm_consul_registration_read(body, hm_consul_of(call), &call->arena, &read, &refusal)) {
        hm_http_refuse(call, refusal.http_status, "%s", refusal.text);
    } else if (body && hm_http_covers_announce(call, &read.announce) &&
               hm_http_covers_id(call, reply, &read.announce)) {
        replace_service(call, reply, &read);
    }
}

/* ---- deregister ---- */

static void drop_service(struct hm_http_call *call, const struct hm_message *reply)
{
    struct hm_http_instance found;
    const char *id = hm_conf_text(call->values, "id");
    if (!hm_consul_query_local_services(call, reply)) {
        return;
    }
    if (!hm_http_instances_find(reply, id, call->grant, &found)) {
        hm_http_refuse(call, 404, "no service with ID %.255s is registered on this host", id);
    } else if (hm_http_covers(call, found.instance->service.text)) {
        hm_consul_add_step(call, hm_consul_step(found.instance, HM_WITHDRAW));
        hm_consul_change(call);
    }
}

/* ---- local services ---- */

static bool lists_checks(const struct hm_http_call *call)
{
    return strstr(call->route->path, "/checks") != NULL;
}

static void collect_local_services(struct hm_http_call *call, const struct hm_instances_reply *page)
{
    struct hm_http_instance_walk walk = {.reply = page};
    struct hm_http_instance service;
    json_t *all = call->listing->object;
    while (hm_http_instances_next(&walk, &service)) {
        if (!hm_name_equal_nocase(&service.instance->host, &hm_consul_of(call)->names.node)) {
            continue;
        }
        const char *holder =
            json_string_value(json_object_get(json_object_get(all, service.id), "Service"));
        if (lists_checks(call)) {
            hm_consul_add_checks(call, &service, all);
        } else if (!holder || hm_http_wins_id(service.instance->service.text, holder, service.id)) {
            json_object_set_new(all, service.id, hm_consul_service_json(&service));
        }
    }
}

static void get_local_services(struct hm_http_call *call, const struct hm_message *reply)
{
    const struct hm_instances_page_query filter = {.host = hm_consul_of(call)->names.node};
    struct hm_message outcome;
    if (hm_http_list_with_checks(call, reply, &filter, lists_checks(call), collect_local_services,
                                 &outcome) &&
        !hm_http_refused(call, &outcome, HM_MSG_instances_reply)) {
        hm_http_respond(call, 200, json_incref(call->listing->object));
    }
}

static void get_one(struct hm_http_call *call, const struct hm_message *reply)
{
    const char *id = hm_conf_text(call->values, "id");
    struct hm_http_instance service;
    if (!hm_http_query_once(call, reply, &HM_MSG(own_instances_query), HM_MSG_instances_reply)) {
        return;
    }
    if (hm_http_instances_find(reply, id, NULL, &service)) {
        hm_http_respond(call, 200, hm_consul_service_json(&service));
    } else {
        hm_http_refuse(call, 404, "no service with ID %.255s is registered on this host", id);
    }
}

/* PUT /v1/agent/maintenance?enable=true, and the equivalent for one service. */
static void set_maintenance(struct hm_http_call *call, const struct hm_message *reply)
{
    const char *id = hm_consul_argument(call, "id");
    enum hm_instance_change what = hm_consul_has_parameter(call, "enable") ? HM_DRAIN : HM_UNDRAIN;
    const struct hm_instance_view all = {0};
    struct hm_http_instance service;
    if (!hm_consul_query_local_services(call, reply)) {
        return;
    }
    if (id && !hm_http_instances_find(reply, id, call->grant, &service)) {
        hm_http_refuse(call, 404, "no service with ID %.255s is registered on this host", id);
    } else if (hm_http_covers(call, id ? service.instance->service.text : NULL)) {
        hm_consul_add_step(call, hm_consul_step(id ? service.instance : &all, what));
        hm_consul_change(call);
    }
}

/* ---- the table ---- */

/* clang-format off */
#define ENABLE_KEY {"enable", HM_CONF_CHOICE, .required = true, .choices = yes_or_no, .help = "true enables maintenance mode, false disables it"}
/* clang-format on */
static const char *const yes_or_no[] = {"true", "false", "True", "False", "TRUE", "FALSE", "t",
                                        "f",    "T",     "F",    "1",     "0",    NULL};
static const struct hm_conf_key own_keys[] = {HM_CONSUL_IGNORED("pretty")};
static const struct hm_conf_key register_keys[] = {HM_CONSUL_IGNORED("replace-existing-checks")};
static const struct hm_conf_key id_keys[] = {
    HM_CONSUL_ID_KEY, {"note", HM_CONF_TEXT, .help = "human-readable reason"}};
static const struct hm_conf_key node_keys[] = {ENABLE_KEY, HM_CONSUL_IGNORED("reason")};
static const struct hm_conf_key service_keys[] = {HM_CONSUL_ID_KEY, ENABLE_KEY,
                                                  HM_CONSUL_IGNORED("reason")};

#define READ(what, keys, handler, summary)                         \
    {.method = "GET",                                              \
     .path = "/v1/agent/" what,                                    \
     .right = HM_HTTP_READ,                                        \
     .help = summary,                                              \
     .parameters = {keys, HM_COUNT(keys), "Optional parameters."}, \
     .handle = handler,                                            \
     .example = "$URL/v1/agent/" what,                             \
     .answer = "{}"}

const struct hm_http_route hm_consul_agent[] = {
    READ("services", own_keys, get_local_services, "list the services of this host by ID"),
    READ("checks", own_keys, get_local_services, "list the health checks of this host by ID"),
    READ("service/{id}", id_keys, get_one, "get a service of this host"),
    HM_CONSUL_CHANGE("PUT", "service/register", register_keys, put_service, "register a service"),
    HM_CONSUL_CHANGE("PUT", "service/maintenance/{id}", service_keys, set_maintenance,
                     "set maintenance mode for a service of this host"),
    HM_CONSUL_CHANGE("PUT", "maintenance", node_keys, set_maintenance,
                     "set maintenance mode for this host"),
    HM_CONSUL_CHANGES("service/deregister/{id}", id_keys, drop_service, "deregister a service"),
    {0},
};
