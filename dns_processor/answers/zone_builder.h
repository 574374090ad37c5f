/* The zone builder: generates DNS records from zone settings and cluster state. Each name is
 * built separately, so the cost of an update is proportional to the number of names it affects. */
#pragma once

#include "dns_processor/answers/map_writer.h"
#include "dns_processor/answers/view.h"

struct hm_dns_nameserver {
    const char *name; /* relative to the zone, or a full name that ends in a dot */
    const struct hm_addr *addresses;
    size_t address_count;
};

/* Returns the number of reverse zones that cover a prefix. Zones start at label boundaries, so a
 * prefix that ends inside a label needs one zone for each possible value of that label. */
size_t hm_dns_prefix_zones(const struct hm_addr *addr, unsigned bits);
/* Cursor for hm_dns_reverse_next, which iterates over the reverse zones of a zone and returns
 * false at the end. Start with a zeroed cursor. */
struct hm_dns_reverse_cursor {
    uint32_t prefix;
    size_t zone; /* index among the zones of that prefix */
};
bool hm_dns_reverse_next(const struct hm_zone_settings *settings, struct hm_dns_reverse_cursor *at,
                         struct hm_dns_name *out);

/* The sources of a zone's records. The first source has precedence. */
enum hm_dns_sources {
    HM_DNS_SOURCES_CLUSTER_RECORDS,
    HM_DNS_SOURCES_RECORDS_CLUSTER,
    HM_DNS_SOURCES_CLUSTER,
    HM_DNS_SOURCES_RECORDS,   /* static records only */
    HM_DNS_SOURCES_SECONDARY, /* transferred from another server (secondary_zones.h) */
};

struct hm_dnssec_signer;

/* Fields of the SOA record. */
struct hm_dns_soa_settings {
    struct hm_dns_name contact;      /* the SOA mailbox (RNAME); size 0: hostmaster.ZONE */
    uint32_t refresh, retry, expire; /* seconds */
};

struct hm_dns_zone_config {
    const char *name;
    enum hm_dns_sources sources;
    struct hm_zone_settings settings;
    uint32_t max_ttl;     /* cap on all TTLs, including static records; 0: none */
    uint32_t serial_base; /* added to the serial of hm_dns_build_serial */

    /* The settings are not known yet: the zone and its reverse zones answer SERVFAIL. */
    bool pending;
    /* The zone is served by other servers. If it is below a local zone, queries get a referral
     * to its name servers. Its reverse zones are not created here. */
    bool is_remote;
    struct hm_dns_soa_settings soa;
    struct hm_dns_tag_filter tag_filter; /* selects the published services and hosts */
    bool host_names;                     /* publish HOST.ZONE too, if the name is unused */
    /* Also publish Consul-compatible names: NAME.service, TAG.NAME.service, HOST.node. */
    bool consul;
    /* Signs the answers of the zone and its reverse zones; NULL: it is not signed. */
    const struct hm_dnssec_signer *signer;
    /* For a pending zone: answers come from this image only; NULL: SERVFAIL. */
    const struct hm_dns_image *image;
    /* RDATA of the DNSKEY record that the DS record refers to; empty if the zone is unsigned. */
    struct hm_bytes key;
    /* Secondary zone. Static NS records in the parent zone determine its delegation. */
    bool is_secondary;
    const char *owner; /* forward zone of a remote reverse zone; NULL otherwise */
};

/* A zone name that is defined more than once. */
struct hm_dns_duplicate_zone {
    /* Index of the configured zone that causes the conflict: the owner of the reverse zone if
     * one is involved, otherwise the later zone. */
    size_t owner;
    bool reverse; /* the duplicate is a reverse zone of `owner` */
    struct hm_dns_name name;
};

/* Finds zones with equal names, and returns how many were written to `out`. All names and prefixes
 * must be valid. */
size_t hm_dns_find_duplicate_zones(const struct hm_dns_zone_config *zones, size_t count,
                                   struct hm_dns_duplicate_zone *out, size_t capacity);

struct hm_dns_build;

/* Creates a builder and adds all zones and reverse zones to `map`, without names. The zones
 * answer SERVFAIL until the first hm_dns_build_serial. All later changes go through `writer`.
 * `map`, `writer` and the view's context must outlive the builder; everything else is copied.
 * Names and prefixes must be valid and unique (see hm_dns_find_duplicate_zones). The calling thread
 * must be registered with urcu_qsbr, and is left offline. */
struct hm_dns_build *hm_dns_build_new(struct hm_dns_map *map, struct hm_dns_writer *writer,
                                      const struct hm_dns_view *view,
                                      const struct hm_dns_zone_config *zones, size_t count);
void hm_dns_build_free(struct hm_dns_build *build); /* accepts NULL */

/* The functions below queue jobs that the writer runs asynchronously (map_writer.h). */

/* Sets the name servers of zone `index` and its reverse zones: NS records, glue, and the first
 * server as MNAME. If a name is invalid, returns HM_BAD_CONFIG, appends a message to `error` and
 * changes nothing. */
HM_MUST_USE enum hm_status hm_dns_build_nameservers(struct hm_dns_build *build, size_t index,
                                                    const struct hm_dns_nameserver *nameservers,
                                                    size_t count, struct hm_buf *error);

/* Serves the pending zone `index` from `image`. With NULL, the zone answers SERVFAIL. */
void hm_dns_build_image(struct hm_dns_build *build, size_t index, const struct hm_dns_image *image);

/* Returns true for names at or below host.ZONE, _tcp.ZONE and _udp.ZONE, and with Consul
 * compatibility also service.ZONE and node.ZONE. These names are reserved for hosts and services
 * and cannot be delegated. */
bool hm_dns_build_reserves(const struct hm_dns_build *build, const struct hm_dns_name *name);

/* Returns the name of the cluster zone that contains `name`, whether this node or other DNS
 * nodes serve it. Returns NULL if there is none, or if a record of `type` could be glue for that
 * zone. */
const struct hm_dns_name *hm_dns_build_zone_of(const struct hm_dns_build *build,
                                               const struct hm_dns_name *name, uint16_t type);
/* Returns the name of reverse zone `i`, or NULL if `i` is out of range. */
const struct hm_dns_name *hm_dns_build_reverse(const struct hm_dns_build *build, size_t i);
/* Returns the tag filter of the zone that contains `name`. A reverse zone uses the filter of its
 * forward zone. */
const struct hm_dns_tag_filter *hm_dns_build_find_tag_filter(const struct hm_dns_build *build,
                                                             const struct hm_dns_name *name);

/* Sets the serial of all zones that are not pending. */
void hm_dns_build_serial(struct hm_dns_build *build, uint32_t serial);

/* hm_dns_build_service and hm_dns_build_host rebuild the names of a service or host from the
 * view after it was added, removed or changed. Invalid labels and names outside all zones are
 * ignored. */
enum hm_dns_service_state {
    HM_DNS_SERVICE_GONE,
    /* An instance is healthy, or the service has no instance that could be served. */
    HM_DNS_SERVICE_HEALTHY,
    /* The service has instances that could be served, but all are unhealthy. */
    HM_DNS_SERVICE_NONE_HEALTHY
};
enum hm_dns_service_state hm_dns_build_service(struct hm_dns_build *build,
                                               const struct hm_name *name);
void hm_dns_build_host(struct hm_dns_build *build, const struct hm_name *name);

struct hm_dns_rebuild_item;
/* Rebuilds the names for a queue item (rebuild_queue.h). For a domain name, returns the source
 * of its records. For a service, sets `none_healthy` if no instance is healthy. */
enum hm_dns_holder hm_dns_build_item(struct hm_dns_build *build,
                                     const struct hm_dns_rebuild_item *item, bool *none_healthy);
/* Rebuilds the name of a virtual host. Returns the source of its records, which need not be the
 * virtual host. */
enum hm_dns_holder hm_dns_build_vhost(struct hm_dns_build *build, const char *name);
