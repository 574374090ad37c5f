/* The section `dns` of a node's configuration: its schema, and the settings as a struct. */
#pragma once

#include "dns_processor/settings/zone_settings.h"

extern const struct hm_conf_schema hm_dns_schema;

struct hm_dns_settings {
    struct hm_addr *listen; /* listen addresses; if empty, all addresses of this machine are used */
    size_t listen_count;
    unsigned threads;
    uint16_t udp_payload;
    unsigned tcp_connections;
    unsigned tcp_idle_ms;
    struct hm_arena arena; /* holds the data of `zones` */
    struct hm_dns_zone_settings *zones;
    size_t zone_count;
};

/* Limit on a node's zones that publish cluster names. Every change to a service, host or virtual
 * host rebuilds its names in each of these zones. */
#define HM_DNS_CLUSTER_ZONES_MAX 64u

/* Reads the `dns` section. If `section` is NULL, reports an error at `root`, which may also be
 * NULL. Adds all errors to `errors`; after an error, `out` is valid only for
 * hm_dns_settings_fini. `out` points into the section, which must outlive it. */
void hm_dns_settings_read(const struct hm_conf_node *section, const struct hm_conf_node *root,
                          struct hm_dns_settings *out, struct hm_conf_errors *errors);
void hm_dns_settings_fini(struct hm_dns_settings *settings);
