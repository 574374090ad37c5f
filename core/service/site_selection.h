/* Which instances serve a name: rules 1, 2 and 6 of docs/reference/sites.md. Health, traffic splits
 * and tags choose only among these instances. No I/O. */
#pragma once

#include "core/service/tags/tags.h"

/* The tag of `hivemind announce --internal`. */
#define HM_INTERNAL_TAG HM_ALLOW_TAG "private"

/* The properties of a name that an instance can require, as bits. They are saved in nginx's routing
 * table, so their values never change. */
enum hm_site_trait {
    HM_SITE_DECLARED = 1,   /* the name has a declaration of its own */
    HM_SITE_RESTRICTED = 2, /* the name has an allowlist, which may be that of a wildcard */
};
/* The number of sets of traits. */
#define HM_SITE_TRAIT_SETS 4u

/* Returns the traits that an instance with these tags requires of every name that it serves.
 * HM_INTERNAL_TAG requires an allowlist. The rule tags of release 1.3 require a declaration, and
 * their allowlists also require an allowlist; only allow=any has no effect. */
unsigned hm_tags_required_traits(const struct hm_label *tags, uint32_t count);
/* Likewise for one whole tag. */
unsigned hm_tag_required_traits(struct hm_bytes tag);

static inline bool hm_site_traits_satisfy(unsigned traits, unsigned required)
{
    return (required & ~traits) == 0;
}

/* What a request needs an instance for: a site of the instance's service, or a route from the site
 * of another service. */
struct hm_destination {
    struct hm_bytes name; /* of the site, in lower case; empty: a route from another service */
    unsigned traits;
};

/* Returns the destination of a route that leads from a name with these traits to another service.
 * Every route is declared, even if the name has inherited the route from a wildcard. */
static inline struct hm_destination hm_destination_of_route(unsigned traits)
{
    return (struct hm_destination){.traits = traits | HM_SITE_DECLARED};
}

/* What the rules need to know about an instance. The list is borrowed. */
struct hm_instance_scope {
    const struct hm_domain *vhosts; /* including the names that the cluster has refused */
    uint32_t vhost_count;
    unsigned required; /* traits */
};

/* Returns the scope of an instance. `is_service_declared`: a declared site or route names the
 * instance's service. */
struct hm_instance_scope hm_instance_scope_of(const struct hm_label *tags, uint32_t tag_count,
                                              const struct hm_domain *vhosts, uint32_t vhost_count,
                                              bool is_service_declared);
/* Likewise for a service of a host. */
struct hm_instance_scope hm_service_scope(const struct hm_service *instance,
                                          bool is_service_declared);
/* Returns true if the instance serves a destination of its service. */
bool hm_instance_serves(const struct hm_instance_scope *scope,
                        const struct hm_destination *destination);

/* The *gateway* of a service is the only host that announces the service, if each instance has an
 * address of its own. Such an address may be on a bridge that only this host's machine reaches. */
struct hm_service_gateway {
    struct hm_name host; /* empty: the service has no gateway */
    struct hm_addr addr; /* the member address of the host */
};
