#include "modules/roles/host/settings.h"

#include "core/service/site_settings.h"
#include "core/service/tags/lost_check.h"

#include <stdio.h>

static const struct hm_conf_key service_keys[] = {
    {"name", HM_CONF_SERVICE, .required = true,
     .help = "service name; all instances of a service use the same name"},
    {"port", HM_CONF_INTEGER, .required = true, .min = 1, .max = 65535,
     .help = "port on which the service listens"},
    {"address", HM_CONF_IP, .absent = "the host's addresses",
     .help = "IP address of the instance, used instead of the host's addresses"},
    {"weight", HM_CONF_INTEGER, .fallback = "1", .min = 1, .max = 65535,
     .help =
         "share of the traffic, relative to other instances; values above 655 are treated as 655"},
    {"tags", HM_CONF_TEXT, HM_CONF_LIST, .help = "free-form tags, such as v1.2.3; at most 32"},
    {"vhosts", HM_CONF_DOMAIN, HM_CONF_LIST, .unit = "or wildcard",
     .help = "virtual hosts of the service, at most 64; a virtual host belongs to the first "
             "service that registers it"},
    {"sticky", HM_CONF_FLAG, .fallback = "false",
     .help = "keep each client on one instance (sticky sessions)"},
    {"sticky_cookie", HM_CONF_TEXT, .absent = "hivemind_SERVICE,samesite=lax,path=/",
     .help = "cookie for `sticky`, as a comma-separated list of an optional name, "
             "samesite=lax|strict|none, domain=DOMAIN and path=PATH"},
    {"backend_https", HM_CONF_FLAG, .fallback = "false",
     .help = "proxy requests to the service with HTTPS, without verifying its certificate"},
    {"backup", HM_CONF_FLAG, .fallback = "false",
     .help = "use this instance in nginx and DNS only while no other instance is healthy"},
    {"udp", HM_CONF_FLAG, .fallback = "false",
     .help = "`port` is a UDP port: publish the SRV record below _udp, not _tcp"},
    {"check", HM_CONF_MAP, .child = &hm_check_schema,
     .help = "health check; by default, the node checks that the port is listening, and the "
             "instance fails if a previously open port stays closed for one second"},
};
static const struct hm_conf_schema service_schema = {service_keys, HM_COUNT(service_keys),
                                                     "A service of this host."};

static const struct hm_conf_key root_keys[] = {
    {"services", HM_CONF_MAP, HM_CONF_LIST, .child = &service_schema, .live = true,
     .help =
         "services of this host, in addition to the services registered with `hivemind announce`"},
    {"tags", HM_CONF_TEXT, HM_CONF_LIST, .live = true,
     .help = "free-form tags of the host, at most 32"},
    {"addresses", HM_CONF_IP, HM_CONF_LIST, .live = true, .absent = "the `advertise` address",
     .help = "IP addresses at which clients reach the services, at most 32"},
};
const struct hm_conf_schema hm_host_schema = {root_keys, HM_COUNT(root_keys),
                                              "A machine with services."};

static void read_tags(const struct hm_conf_node *map, struct hm_label out[HM_TAGS_MAX],
                      uint32_t *count, struct hm_conf_errors *errors)
{
    for (const struct hm_conf_node *item = hm_conf_first(map, "tags"); item; item = item->next) {
        if (!hm_tag_is_valid(hm_bytes_of_text(item->text))) {
            hm_conf_error(errors, &item->origin, "tags: %s" HM_NO_TAG, HM_QUOTED(item->text));
        } else if (!hm_tags_add(out, count, item->text)) {
            hm_conf_error(errors, &item->origin,
                          HM_TOO_MANY_TAGS ": remove this tag and the following tags", HM_TAGS_MAX);
            return;
        }
    }
}

/* Adds the tag that stands for a key: `prefix`, followed by `value`. */
static void add_setting(const struct hm_conf_node *node, const char *prefix, const char *value,
                        struct hm_service *service, struct hm_conf_errors *errors)
{
    HM_LOCAL(hm_buf, tag);
    hm_buf_printf(&tag, "%s%s", prefix, value);
    if (!hm_tag_is_valid(hm_buf_view(&tag))) {
        hm_conf_error(errors, &node->origin, "%s" HM_NO_TAG, HM_QUOTED(hm_buf_text(&tag)));
    } else if (!hm_tags_add(service->tags, &service->tags_count, hm_buf_text(&tag))) {
        hm_conf_error(errors, &node->origin, HM_TOO_MANY_TAGS ", including the tag %s", HM_TAGS_MAX,
                      HM_QUOTED(hm_buf_text(&tag)));
    }
}

static void read_site_settings(const struct hm_conf_node *node, struct hm_service *service,
                               struct hm_conf_errors *errors)
{
    bool has_cookie = hm_conf_is_set(node, "sticky_cookie");
    if (hm_conf_flag(node, "sticky")) {
        add_setting(node, has_cookie ? HM_STICKY_TAG "=" : HM_STICKY_TAG,
                    has_cookie ? hm_conf_text(node, "sticky_cookie") : "", service, errors);
    } else if (has_cookie) {
        hm_conf_error(errors, &node->origin, "sticky_cookie has no effect without `sticky: true`");
    }
    if (hm_conf_flag(node, "backend_https")) {
        add_setting(node, HM_BACKEND_HTTPS_TAG, "", service, errors);
    }
    if (hm_conf_flag(node, "backup")) {
        add_setting(node, HM_BACKUP_TAG, "", service, errors);
    }
    if (hm_conf_flag(node, "udp")) {
        add_setting(node, HM_UDP_TAG, "", service, errors);
    }
}

/* Earlier releases ignored an invalid check tag, so the node must still start with one. */
static void validate_check_tags(const struct hm_conf_node *node, struct hm_conf_errors *errors)
{
    if (hm_conf_is_starting(errors)) {
        return;
    }
    for (const struct hm_conf_node *item = hm_conf_first(node, "tags"); item; item = item->next) {
        if (hm_check_tag_is_invalid(item->text)) {
            hm_conf_error(errors, &item->origin,
                          "tags: the tag %s is not a valid health check. Remove the tag, and use "
                          "the key `check`",
                          HM_QUOTED(item->text));
        }
    }
}

static void read_vhosts(const struct hm_conf_node *node, struct hm_domain *out, uint32_t capacity,
                        uint32_t *count, struct hm_conf_errors *errors)
{
    for (const struct hm_conf_node *item = hm_conf_first(node, "vhosts"); item; item = item->next) {
        if (*count == capacity) {
            hm_conf_error(
                errors, &item->origin,
                "a service can have at most %u vhosts; remove this entry and the following entries",
                capacity);
            return;
        }
        out[(*count)++].name = hm_bytes_of_text(item->text);
    }
}

/* Converts a configured weight to the one in messages, where the default is 100. */
static uint16_t weight_of(int64_t weight)
{
    int64_t max_weight = UINT16_MAX / HM_HOST_WEIGHT_DEFAULT;
    return (uint16_t)((weight < max_weight ? weight : max_weight) * HM_HOST_WEIGHT_DEFAULT);
}

static void read_service(const struct hm_conf_node *node, struct hm_host_services *services,
                         struct hm_conf_errors *errors)
{
    struct hm_label tags[HM_TAGS_MAX];
    struct hm_domain vhosts[64];
    struct hm_check_plan plan = {0};
    char config_origin[512];
    HM_LOCAL(hm_buf, why);
    struct hm_service service = {
        .name = hm_name_of(hm_conf_text(node, "name")),
        .port = (uint16_t)hm_conf_integer(node, "port"),
        .weight = weight_of(hm_conf_integer(node, "weight")),
        .tags = tags,
        .vhosts = vhosts,
    };
    hm_check_plan_read(node, &plan, errors);
    if (hm_conf_is_set(node, "address")) {
        snprintf(config_origin, sizeof config_origin, HM_ADDRESS_TAG "%s",
                 hm_conf_text(node, "address"));
        tags[service.tags_count++].name = hm_name_of(config_origin);
    }
    read_tags(node, tags, &service.tags_count, errors);
    validate_check_tags(node, errors);
    read_site_settings(node, &service, errors);
    bool has_configured_check = plan.every_ms && !plan.listens;
    if (has_configured_check && hm_service_has_tag_check(&service) &&
        service.tags_count < HM_TAGS_MAX) {
        tags[service.tags_count++].name = hm_name_of(HM_CONFIGURED_CHECK_TAG);
    }
    read_vhosts(node, vhosts, HM_COUNT(vhosts), &service.vhosts_count, errors);
    const struct hm_host_service *other = hm_host_services_find(services, &service);
    if (other) {
        hm_conf_error(
            errors, &node->origin,
            "service '%s' on port %u is already declared in %s; remove one of the declarations",
            service.name.text, service.port, other->config_origin);
    } else if (!hm_host_service_is_valid(&service, &why) ||
               !hm_host_services_have_room(services, &service, &why)) {
        hm_conf_error(errors, &node->origin, "%s", hm_buf_text(&why));
    } else {
        snprintf(config_origin, sizeof config_origin, "%s:%u", node->origin.file,
                 node->origin.line);
        hm_host_services_add(services, hm_host_service_new(&service, config_origin, &plan));
    }
}

void hm_host_settings_read(const struct hm_conf_node *root, struct hm_host_settings *out,
                           struct hm_conf_errors *errors)
{
    *out = (struct hm_host_settings){0};
    if (!root) {
        return;
    }
    read_tags(root, out->tags, &out->tags_count, errors);
    for (const struct hm_conf_node *item = hm_conf_first(root, "addresses"); item;
         item = item->next) {
        if (out->addresses_count == HM_HOST_ADDRESSES_MAX) {
            hm_conf_error(
                errors, &item->origin,
                "a host can have at most %u addresses; remove this entry and the following entries",
                HM_HOST_ADDRESSES_MAX);
            break;
        }
        if (!hm_addr_is_unicast(&item->addr)) {
            hm_conf_error(errors, &item->origin,
                          "addresses: %s is not a unicast address; use an address of this machine, "
                          "or remove the entry",
                          HM_IP_TEXT(&item->addr));
            continue;
        }
        out->addresses[out->addresses_count++].addr = item->addr;
    }
    for (const struct hm_conf_node *item = hm_conf_first(root, "services"); item;
         item = item->next) {
        read_service(item, &out->services, errors);
    }
}

void hm_host_settings_fini(struct hm_host_settings *settings)
{
    hm_host_services_fini(&settings->services);
}
