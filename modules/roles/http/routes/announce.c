/* POST /services: announces a service of this host. */
#include "modules/roles/http/routes/route_table.h"

#include "core/service/site_settings.h"
#include "modules/lib/output/show.h"
#include "modules/roles/http/routes/instance_change.h"
#include "modules/roles/http/server/instance_ids.h"

static uint32_t read_tags(struct hm_http_call *call, struct hm_label **out)
{
    const struct hm_conf_node *item = hm_conf_first(call->values, "tags");
    uint32_t count = 0;
    *out = hm_arena_alloc(&call->arena, HM_TAGS_MAX, sizeof **out);
    while (item && hm_tags_add(*out, &count, item->text)) {
        item = item->next;
    }
    bool adds_backup = hm_conf_flag(call->values, "backup") && !hm_tags_have_backup(*out, count);
    return item || (adds_backup && !hm_tags_add(*out, &count, HM_BACKUP_TAG)) ? HM_TAGS_MAX + 1
                                                                              : count;
}

static uint32_t read_vhosts(struct hm_http_call *call, struct hm_domain **out)
{
    const struct hm_conf_node *item = hm_conf_first(call->values, "vhosts");
    uint32_t count = 0;
    *out = hm_arena_alloc(&call->arena, HM_VHOSTS_MAX, sizeof **out);
    for (; item && count < HM_VHOSTS_MAX; item = item->next) {
        (*out)[count++].name = hm_bytes_of_text(item->text);
    }
    return item ? HM_VHOSTS_MAX + 1 : count;
}

static void post_service(struct hm_http_call *call, const struct hm_message *reply)
{
    if (call->own) {
        hm_http_change_continue(call, reply);
        return;
    }
    const struct hm_conf_node *values = call->values;
    struct hm_message message =
        HM_MSG(announce, .service = hm_name_of(hm_conf_text(values, "name")),
               .port = (uint16_t)hm_conf_integer(values, "port"),
               .weight = (uint16_t)(hm_conf_integer(values, "weight") * HM_SHOW_WEIGHT_UNIT),
               .ttl_s = (uint32_t)hm_conf_integer(values, "ttl"),
               .timeout_ms = (uint32_t)hm_conf_duration(values, "wait"));
    struct hm_announce *announce = &message.announce;
    announce->tags_count = read_tags(call, &announce->tags);
    announce->vhosts_count = read_vhosts(call, &announce->vhosts);
    if (announce->tags_count > HM_TAGS_MAX || announce->vhosts_count > HM_VHOSTS_MAX) {
        hm_http_refuse(call, 400, "a service can have at most %u tags and %u vhosts", HM_TAGS_MAX,
                       HM_VHOSTS_MAX);
        return;
    }
    char id[HM_HTTP_ID_MAX + 1];
    if (*call->grant->scope && hm_http_tagged_id(announce->tags, announce->tags_count, id) &&
        !(hm_http_query_once(call, reply, &HM_MSG(own_instances_query), HM_MSG_instances_reply) &&
          hm_http_covers_id(call, reply, announce))) {
        return;
    }
    if (hm_http_covers_announce(call, announce)) {
        hm_http_change_start(call, &message);
    }
}

static const struct hm_conf_key announce_keys[] = {
    {"name", HM_CONF_SERVICE, .required = true,
     .help = "service name; all instances of a service use the same name"},
    {"port", HM_CONF_INTEGER, .required = true, .min = 1, .max = 65535,
     .help = "port on which the instance listens"},
    {"ttl", HM_CONF_INTEGER, .min = 1, .max = 7 * 24 * 3600, .unit = "seconds",
     .absent = "no expiry; the instance stays registered across restarts",
     .help = "deregister the instance unless it is registered again within this time"},
    {"weight", HM_CONF_INTEGER, .min = 1, .max = 655, .absent = "1",
     .help = "share of the traffic, relative to other instances"},
    {"tags", HM_CONF_TEXT, HM_CONF_LIST, .min = 1, .max = HM_TAG_BYTES_MAX,
     .help = "free-form tags, at most 32"},
    {"vhosts", HM_CONF_DOMAIN, HM_CONF_LIST, .unit = "or wildcard",
     .help = "virtual hosts of the service, at most 64"},
    {"backup", HM_CONF_FLAG, .fallback = "false",
     .help = "use this instance in nginx and DNS only while no other instance is healthy"},
    {"force", HM_CONF_FLAG, .fallback = "false",
     .help = "replace a registration even if a declared site or route loses its last working "
             "instance, or if a service, site or route becomes unavailable because of a traffic "
             "split. Otherwise such a request gets status 409"},
    {"wait", HM_CONF_DURATION, .fallback = "5s", .min = 1, .max = 50000,
     .help = "how long to wait until DNS servers and nginx serve the change"},
};

const struct hm_http_route hm_http_post_service = {
    .method = "POST",
    .path = "/services",
    .right = HM_HTTP_ANNOUNCE,
    .subject = "name",
    .help =
        "register a service on this host. Registering the service again, for example to renew its "
        "`ttl`, replaces the whole registration, so send `weight`, `tags`, `vhosts` and `backup` "
        "each time. "
        "`status` is `NOT_READY` if the instance is drained or has not passed its health check",
    .parameters = {announce_keys, HM_COUNT(announce_keys), "The service."},
    .handle = post_service,
    .reply = HM_MSG_change_report,
    .example = "$URL/services -d '{\"name\": \"web\", \"port\": 8080, \"ttl\": 30}'",
    .answer = "{\"status\": \"OK\", \"reason\": \"\", \"index\": 12, \"addr\": \"10.0.0.5:8080\", "
              "\"serving\": [{\"role\": \"dns\", \"served\": 2, \"total\": 2, \"missing\": \"\"}], "
              "\"took_us\": 3104, \"losses\": []}",
};
