/* The instances of one host's service: their addresses, and whether they are served. */
#pragma once

#include "core/service/availability.h"

struct hm_catalog_host;

/* An instance: (host, service, address, port). */
struct hm_catalog_instance {
    const struct hm_catalog_host *host;
    const struct hm_service *service;
    struct hm_addr addr;
    enum hm_instance_condition condition;
    bool served; /* not draining, port not closed, and any health check has a result */
    /* The instance has no check, or its check passes. Unhealthy instances are used only if no
     * served instance is healthy. */
    bool healthy;
    bool suspect;       /* used only if there is no other instance */
    bool unresponsive;  /* not healthy only because the leader has marked the host */
    const char *reason; /* why the instance is not served, or what is unusual; may be "" */
};

/* The labels of the metric hivemind_instances, which are coarser than the conditions. */
enum hm_instance_state {
    HM_INSTANCE_HEALTHY,
    HM_INSTANCE_SUSPECT, /* its host is suspected to have failed */
    HM_INSTANCE_FAILING, /* its health check is failing */
    HM_INSTANCE_WAITING, /* its health check has not passed yet */
    HM_INSTANCE_DRAINING,
    HM_INSTANCE_STATES
};
enum hm_instance_state hm_catalog_instance_state(const struct hm_catalog_instance *instance);

/* Returns the facts of a host's service, which point into `service`. */
struct hm_instance_facts hm_catalog_facts_of(const struct hm_catalog_host *host,
                                             const struct hm_service *service);
/* Returns the instance for a host's service, without an address. */
struct hm_catalog_instance hm_catalog_instance_of(const struct hm_catalog_host *host,
                                                  const struct hm_service *service);
typedef void hm_catalog_visit_instance(void *context, const struct hm_catalog_instance *instance);
/* Calls `each` for the instances of one service of a host, once for each address whose scope is
 * at least as wide as the scope of `own`. If `own` is NULL, all addresses are used. The instance
 * is valid only during the call. */
void hm_catalog_instances_of(const struct hm_catalog_host *host, const struct hm_service *service,
                             const struct hm_addr *own, hm_catalog_visit_instance *each,
                             void *context);
/* Removes the addresses with a narrower scope than `own` from a config. Removes nothing if `own`
 * is NULL. */
void hm_catalog_drop_addresses(struct hm_host_config *config, const struct hm_addr *own);
/* Returns true if a node with the address `own` can reach another host at `addr`, which is not
 * the case for 127.0.0.1, for example. Returns true if `own` is NULL. */
bool hm_catalog_reaches(const struct hm_addr *own, const struct hm_addr *addr);
