#include "modules/roles/host/settings.h"

#include "core/service/tags/lost_check.h"
#include "modules/lib/definitions/service_entries.h"

#include <stdio.h>

static const struct hm_conf_key service_keys[] = {
    {"name", HM_CONF_SERVICE, .required = true,
     .help = "service name; all instances of a service use the same name"},
    {"port", HM_CONF_INTEGER, .required = true, .min = 1, .max = 65535,
     .help = "port on which the service listens; with `files` or `to`, a free port for nginx, such "
             "as 8081"},
    {"files", HM_CONF_PATH, .help = "directory that the nginx of this machine serves on `port`"},
    {"spa", HM_CONF_FLAG, .fallback = "false",
     .help = "with `files`, answer requests for missing pages with /index.html, for a single-page "
             "application"},
    {"php", HM_CONF_PATH,
     .help = "with `files`, the Unix socket of the PHP-FPM pool that runs the directory's scripts"},
    {"hide", HM_CONF_TEXT, HM_CONF_LIST,
     .help = "with `files`, files and subdirectories that count as missing, such as vendor; at "
             "most 64"},
    {"to", HM_CONF_TEXT,
     .help = "HTTP application to which the nginx of this machine relays `port`: a loopback "
             "address, such as 127.0.0.1:3000, or unix:PATH"},
    {"address", HM_CONF_IP, .absent = "the host's addresses",
     .help = "IP address of the instance, used instead of the host's addresses"},
    {"weight", HM_CONF_INTEGER, .fallback = "1", .min = 1, .max = 65535,
     .help =
         "share of the traffic, relative to other instances; values above 655 are treated as 655"},
    {"tags", HM_CONF_TEXT, HM_CONF_LIST, .help = "free-form tags, such as v1.2.3; at most 32"},
    {"vhosts", HM_CONF_DOMAIN, HM_CONF_LIST, .unit = "or wildcard",
     .help = "virtual hosts of the service, at most 64; a virtual host belongs to the first "
             "service that registers it"},
    {"internal", HM_CONF_FLAG, .fallback = "false",
     .help = "serve `vhosts` only while the site file gives them an IP allowlist"},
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
    {"check", HM_CONF_MAP, HM_CONF_LIST, .child = &hm_check_schema,
     .help = "one health check, or a list of checks that must all pass; by default, the node "
             "checks that the port is listening, and the "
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

static void read_service(struct hm_service_entry *entry, struct hm_host_services *services,
                         struct hm_conf_errors *errors)
{
    const struct hm_conf_node *node = entry->node;
    struct hm_service *service = &entry->service;
    HM_AUTO(hm_check_plan_fini)
    struct hm_check_plan plan = hm_check_plan_read(node, entry->index_check, errors);
    validate_check_tags(node, errors);
    bool has_configured_check = plan.every_ms && !plan.listens;
    if (has_configured_check && hm_service_has_tag_check(service) &&
        service->tags_count < HM_TAGS_MAX) {
        service->tags[service->tags_count++].name = hm_name_of(HM_CONFIGURED_CHECK_TAG);
    }
    HM_LOCAL(hm_buf, why);
    const struct hm_host_service *other = hm_host_services_find(services, service);
    if (other) {
        hm_conf_error(
            errors, &node->origin,
            "service '%s' on port %u is already declared in %s; remove one of the declarations",
            service->name.text, service->port, other->config_origin);
        return;
    }
    if (!hm_host_service_is_valid(service, &why) ||
        !hm_host_services_have_room(services, service, &why)) {
        hm_conf_error(errors, &node->origin, "%s", hm_buf_text(&why));
        return;
    }
    char origin[512];
    snprintf(origin, sizeof origin, "%s:%u", node->origin.file, node->origin.line);
    const bool has_block = entry->block.kind != HM_BLOCK_NONE;
    const bool has_only_tag_checks = has_block && !has_configured_check;
    struct hm_host_service *own =
        hm_host_service_new(service, origin, has_only_tag_checks ? nullptr : &plan);
    own->confirmation = has_block ? HM_CONFIRMATION_MISSING : HM_CONFIRMATION_UNNEEDED;
    own->is_generated = entry->is_generated;
    hm_host_services_add(services, own);
}

void hm_host_settings_read(const struct hm_conf_node *root, struct hm_host_settings *out,
                           struct hm_conf_errors *errors)
{
    *out = (struct hm_host_settings){0};
    if (!root) {
        return;
    }
    hm_service_entries_read_tags(root, out->tags, &out->tags_count, errors);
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
    HM_LOCAL(hm_service_entries, entries);
    hm_service_entries_read(root, &entries, errors);
    HM_EACH(entries.items, entries.count, entry) {
        if (!entry->is_superseded) {
            read_service(entry, &out->services, errors);
        }
    }
}

void hm_host_settings_fini(struct hm_host_settings *settings)
{
    hm_host_services_fini(&settings->services);
}
