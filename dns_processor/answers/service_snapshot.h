/* The instances of the service that is being built. They are read from the view and sorted once for
 * all names of the service, and grouped by tag, so that the name of a tag costs only as much as the
 * tag's instances. */
#pragma once

#include "dns_processor/answers/service_labels.h"
#include "dns_processor/answers/view.h"

struct hm_dns_build;
struct hm_dns_forward_zone;

/* An instance in the list of a tag. */
struct hm_dns_tag_member {
    uint32_t instance; /* index in the snapshot's instances */
    uint32_t previous; /* index of the tag's previous member; undefined for its first member */
};

/* A zeroed struct is valid, and has no service. The instances point into the view, so a snapshot
 * must end before the view changes. */
struct hm_dns_service_snapshot {
    struct hm_name service;        /* empty: no service is being built */
    struct hm_dns_targets targets; /* all instances, sorted by hm_dns_targets_sort */
    /* HM_UDP_TAG, the other tags that are DNS labels if a zone has Consul-compatible names, and the
     * keys of synthetic hosts (hm_dns_address_host_key). */
    struct hm_dns_labels labels;
    struct hm_dns_tag_member *members;
    size_t member_count;
};

/* Reads a service into `build->snapshot`, which must have no labels. */
void hm_dns_service_snapshot_take(struct hm_dns_build *build, const struct hm_name *service);
/* Finds the labels of the instances in a snapshot that has no labels yet. */
void hm_dns_service_snapshot_add_labels(const struct hm_dns_build *build,
                                        struct hm_dns_service_snapshot *snapshot);
/* Adds the instances to `out`: all of them if `tag` is empty, otherwise those with this tag, which
 * must be a DNS label. */
void hm_dns_service_snapshot_collect(const struct hm_dns_service_snapshot *snapshot,
                                     const struct hm_name *tag, struct hm_dns_targets *out);
void hm_dns_service_snapshot_fini(struct hm_dns_service_snapshot *snapshot);

/* Returns true for the name of a synthetic host (HM_DNS_ADDRESS_HOST). */
bool hm_dns_is_address_host(const struct hm_name *host);
/* Returns the key that marks a synthetic host as published in a zone: its name, after the zone's
 * index and a space if the zone has a tag filter. */
struct hm_name hm_dns_address_host_key(const struct hm_dns_build *build,
                                       const struct hm_dns_forward_zone *forward,
                                       const struct hm_name *host);
/* Returns the name of the synthetic host in such a key. */
struct hm_name hm_dns_address_host_of_key(const struct hm_name *key);
