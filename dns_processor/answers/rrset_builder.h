/* Builds the RRsets of a single name from the view and passes them to the writer. Also defines
 * the internal state of the zone builder (zone_builder.h). */
#pragma once

#include "dns_processor/answers/name_pairs.h"
#include "dns_processor/answers/rebuild_queue.h"
#include "dns_processor/answers/service_splice.h"
#include "dns_processor/answers/zone_builder.h"

struct hm_dns_ns {
    struct hm_dns_name name;
    struct hm_addr *addresses;
    size_t address_count;
};

/* Subdomains reserved for hosts and services. */
struct hm_dns_reserved_names {
    struct hm_dns_name hosts;           /* host.ZONE */
    struct hm_dns_name tcp;             /* _tcp.ZONE */
    struct hm_dns_name udp;             /* _udp.ZONE */
    struct hm_dns_name consul_services; /* service.ZONE */
    struct hm_dns_name consul_nodes;    /* node.ZONE */
};

/* A configured zone. */
struct hm_dns_forward_zone {
    struct hm_dns_zone_config config; /* `key` is the only pointer that stays valid */
    struct hm_dns_zone *zone;         /* NULL: remote zone without a local delegation */
    struct hm_dns_name name;
    struct hm_dns_reserved_names *reserved; /* NULL for a secondary zone */
    bool consul;                            /* has Consul-compatible names */
    struct hm_dns_ns *nameservers;
    size_t nameserver_count;
    size_t reverse_at; /* index of its first reverse zone; the others follow */
    size_t reverse_count;
};

/* A reverse zone of forward[owner]. */
struct hm_dns_reverse_zone {
    struct hm_dns_zone *zone;
    struct hm_dns_name name;
    size_t owner;
};

/* The configured or reverse zone that a zone of the map belongs to; the other pointer is NULL. */
struct hm_dns_zone_binding {
    struct hm_dns_forward_zone *forward;
    struct hm_dns_reverse_zone *reverse;
    struct hm_dns_zone *parent; /* parent zone; NULL if not served locally */
};

/* Receives the new records of a name and takes ownership of their buffers, like
 * hm_dns_writer_put. */
typedef void hm_dns_receive_function(void *context, const struct hm_dns_zone *zone,
                                     const struct hm_dns_name *name, const struct hm_dns_set *sets,
                                     size_t count);

struct hm_dns_build {
    struct hm_dns_map *map;
    struct hm_dns_writer *writer; /* writes to the map; only zones are added directly */
    /* If not NULL, receives the built names instead of the writer. */
    hm_dns_receive_function *deliver;
    void *deliver_context;
    struct hm_dns_view view;
    struct hm_dns_forward_zone *forward;
    size_t forward_count;
    struct hm_dns_forward_zone **cluster; /* zones that publish services and hosts */
    size_t cluster_count;
    struct hm_dns_reverse_zone *reverse;
    size_t reverse_count;
    struct hm_dns_zone_binding *created; /* indexed by hm_dns_zone_index */
    uint32_t serial;
    bool serial_known;
    size_t composed; /* total number of names built */
    /* If not NULL, receives the names that hm_dns_build_service postpones. */
    struct hm_dns_rebuild_queue *queue;
    /* The service and tag that the most recently built name refers to, even if there are no
     * instances. Empty if not applicable. */
    struct hm_name service;
    struct hm_name tag;
    struct hm_dns_targets targets; /* scratch space for the name being built */
    struct hm_dns_pairs holders;   /* hosts and their addresses; empty without reverse zones */
    struct hm_dns_service_snapshot snapshot;
    struct hm_dns_label_table labels; /* the labels of each service when it was last built */
    /* Pairs the key of each synthetic host (hm_dns_address_host_key) with its services. */
    struct hm_dns_pairs address_hosts;
    struct hm_dns_splices *splices;   /* nullptr: services are always rebuilt */
    struct hm_dns_name_source source; /* of the most recently built name */
};

/* Returns the total work of the builder, in the unit of HM_DNS_SLICE_WORK. */
static inline size_t hm_dns_build_work(const struct hm_dns_build *build)
{
    return build->composed * HM_DNS_NAME_WORK + build->targets.work + build->snapshot.targets.work;
}

/* Builds the records of a name and returns their source. Ignores names outside all zones. Sets
 * `has_no_healthy_instance` if the name belongs to a service without a healthy instance; never
 * clears it. */
enum hm_dns_holder hm_dns_compose_name(struct hm_dns_build *build, const struct hm_dns_name *name,
                                       bool *has_no_healthy_instance);

/* Returns true if the zone publishes the host. */
static inline bool hm_dns_shows_host(const struct hm_dns_build *build,
                                     const struct hm_dns_forward_zone *forward,
                                     const struct hm_name *name)
{
    const struct hm_dns_tag_filter *tag_filter = &forward->config.tag_filter;
    return !tag_filter->limited || build->view.shows_host(build->view.context, name, tag_filter);
}

/* Formats an address as a key for hm_dns_build.holders. */
struct hm_name hm_dns_name_of_address(const struct hm_addr *addr);
/* Builds the PTR RRset of an address (ptr_records.c). */
struct hm_dns_set hm_dns_ptr_set(struct hm_dns_build *build,
                                 const struct hm_dns_forward_zone *forward,
                                 const struct hm_addr *addr);

/* Builds the records of a name in a reverse zone: generated or static PTR records, and NS
 * records at the apex. Ignores names outside all reverse zones. */
enum hm_dns_holder hm_dns_compose_reverse(struct hm_dns_build *build,
                                          const struct hm_dns_name *name);
