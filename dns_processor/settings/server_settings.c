#include "dns_processor/settings/server_settings.h"

#include "core/base/memory.h"
#include "core/conf/error_list.h"
#include "dns_processor/server/filter_chain.h"
#include "dns_processor/server/server.h"

#include <string.h>
#include <unistd.h>

#define HM_DNS_ZONES_MAX 10000u

static const struct hm_conf_key keys[] = {
    {"listen", HM_CONF_ADDRESS, HM_CONF_LIST, .listen_port = HM_DNS_PORT,
     .absent = "port 53 on 127.0.0.1 and every non-loopback address where the port is free, except "
               "on the "
               "bridges of containers and virtual machines",
     .help = "addresses to listen on for UDP and TCP queries; the default port is 53. An address "
             "does not have to be assigned to the machine yet"},
    {"zones", HM_CONF_MAP, HM_CONF_LIST, .child = &hm_dns_zone_schema, .required = true,
     .live = true,
     .help = "the zones that this node serves. The first node that configures a zone creates it in "
             "the cluster with these settings. Later changes are committed by a reload"},
    {"vhosts_allow", HM_CONF_DOMAIN, HM_CONF_LIST, .unit = "or wildcard", .absent = "each zone",
     .live = true,
     .help = "domains in which services may claim virtual hosts, and wildcards that they may "
             "claim; committed together with the zones"},
    {"filters", HM_CONF_MAP, HM_CONF_LIST, .child = &hm_dns_filters_schema, .live = true,
     .help = "filters that process every query and its response, in this order"},
    {"threads", HM_CONF_INTEGER, .min = 1, .max = HM_DNS_THREADS_MAX, .absent = "one per CPU",
     .help = "number of threads that answer UDP queries"},
    {"udp_payload", HM_CONF_SIZE, .min = HM_DNS_UDP_MIN, .max = HM_DNS_UDP_MAX,
     .fallback = HM_AS_TEXT(HM_DNS_UDP_DEFAULT),
     .help = "maximum size of a UDP response; larger responses require TCP"},
    {"tcp_connections", HM_CONF_INTEGER, .min = 1, .max = 10000, .fallback = "256",
     .help = "maximum number of open TCP connections; at the limit, a new connection closes the "
             "longest-idle connection"},
    {"tcp_idle", HM_CONF_DURATION, .min = 100, .max = 600 * 1000, .fallback = "10s",
     .help = "idle timeout for TCP connections"},
};

const struct hm_conf_schema hm_dns_schema = {keys, HM_COUNT(keys), "The DNS server of role `dns`."};

static void read_listen(const struct hm_conf_node *section, struct hm_dns_settings *out)
{
    const struct hm_conf_node *listen = hm_conf_get(section, "listen");
    out->listen = hm_alloc(listen->count, sizeof *out->listen);
    for (const struct hm_conf_node *at = listen->first; at; at = at->next) {
        struct hm_addr *addr = &out->listen[out->listen_count++];
        *addr = at->addr;
        if (addr->port == 0) {
            addr->port = HM_DNS_PORT;
        }
    }
}

/* Refuses zones with the same name, including reverse zones. */
static void check_twice(const struct hm_conf_node *list, const struct hm_dns_settings *settings,
                        struct hm_conf_errors *errors)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_zone_config *configs =
        hm_arena_alloc(&arena, settings->zone_count, sizeof *configs);
    struct hm_dns_duplicate_zone twice[HM_CONF_ERRORS_MAX];
    for (size_t i = 0; i < settings->zone_count; i++) {
        configs[i] = hm_dns_zone_settings_for_builder(&settings->zones[i]);
    }
    size_t count =
        hm_dns_find_duplicate_zones(configs, settings->zone_count, twice, HM_CONF_ERRORS_MAX);
    for (size_t i = 0; i < count; i++) {
        const struct hm_conf_node *zone = list->first;
        for (size_t at = 0; at < twice[i].owner; at++) {
            zone = zone->next;
        }
        hm_conf_error(errors,
                      twice[i].reverse ? &hm_conf_get(zone, "reverse")->origin : &zone->origin,
                      "duplicate %szone '%s': remove one entry", twice[i].reverse ? "reverse " : "",
                      HM_DNS_NAME_TEXT(&twice[i].name));
    }
}

static bool fits_host_names(const char *zone, const char *of)
{
    struct hm_dns_name name, origin, hosts;
    return hm_dns_name_parse(zone, &name) == HM_OK && hm_dns_name_parse(of, &origin) == HM_OK &&
           hm_dns_name_prepend(hm_bytes_of_text("host"), &origin, &hosts) == HM_OK &&
           hm_dns_name_labels_before(&name, &hosts) >= 0;
}

/* Refuses a zone at host.ZONE of another zone: it would hide the addresses of the hosts, which SRV
 * records refer to. */
static void check_hosts(const struct hm_conf_node *list, const struct hm_dns_settings *settings,
                        struct hm_conf_errors *errors)
{
    const struct hm_conf_node *node = list->first;
    for (size_t i = 0; i < settings->zone_count; i++, node = node->next) {
        const char *zone = settings->zones[i].name;
        size_t count = strstr(zone, "host.") ? settings->zone_count : 0;
        for (size_t j = 0; j < count; j++) {
            const char *of = settings->zones[j].name;
            if (fits_host_names(zone, of)) {
                hm_conf_error(errors, &node->origin,
                              "zone '%s' conflicts with the host names of zone '%s' "
                              "(NAME.host.%s): rename or remove one of the zones",
                              zone, of, of);
                break;
            }
        }
    }
}

static void read_zones(const struct hm_conf_node *section, struct hm_dns_settings *out,
                       struct hm_conf_errors *errors)
{
    const struct hm_conf_node *list = hm_conf_get(section, "zones");
    size_t before = errors->count;
    size_t of_cluster = 0;
    out->zones = hm_arena_alloc(&out->arena, list->count, sizeof *out->zones);
    for (const struct hm_conf_node *at = list->first; at; at = at->next) {
        if (out->zone_count == HM_DNS_ZONES_MAX) {
            hm_conf_error(errors, &at->origin, "more than %u zones: remove the excess entries",
                          HM_DNS_ZONES_MAX);
            return;
        }
        of_cluster += hm_dns_has_cluster(at);
        if (of_cluster > HM_DNS_CLUSTER_ZONES_MAX) {
            hm_conf_error(errors, &at->origin,
                          "more than %u zones publish cluster names: set `sources: [records]` in "
                          "zones that do not need them",
                          HM_DNS_CLUSTER_ZONES_MAX);
            return;
        }
        hm_dns_zone_settings_from_config(section, at, &out->arena, &out->zones[out->zone_count++],
                                         errors);
    }
    if (errors->count == before) {
        check_twice(list, out, errors);
        check_hosts(list, out, errors);
    }
}

static unsigned count_processors(void)
{
    long count = sysconf(_SC_NPROCESSORS_ONLN);
    if (count < 1) {
        return 1;
    }
    return (unsigned)hm_min((uint64_t)count, HM_DNS_THREADS_MAX);
}

void hm_dns_settings_read(const struct hm_conf_node *section, const struct hm_conf_node *root,
                          struct hm_dns_settings *out, struct hm_conf_errors *errors)
{
    *out = (struct hm_dns_settings){0};
    if (!section || hm_conf_get(section, "zones")->count == 0) {
        struct hm_conf_origin no_origin = {0};
        hm_conf_error(errors, root ? &hm_conf_get(root, "roles")->origin : &no_origin,
                      "the dns role requires a 'dns' section with at least one zone, such as dns: "
                      "{zones: [{name: corp.internal}]}");
        return;
    }
    bool threads_set = hm_conf_is_set(section, "threads");
    out->threads = threads_set ? (unsigned)hm_conf_integer(section, "threads") : count_processors();
    out->udp_payload = (uint16_t)hm_conf_integer(section, "udp_payload");
    out->tcp_connections = (unsigned)hm_conf_integer(section, "tcp_connections");
    out->tcp_idle_ms = (unsigned)hm_conf_duration(section, "tcp_idle");
    read_listen(section, out);
    read_zones(section, out, errors);
}

void hm_dns_settings_fini(struct hm_dns_settings *settings)
{
    hm_arena_fini(&settings->arena);
    hm_free(settings->listen);
    *settings = (struct hm_dns_settings){0};
}
