/* The services that lost their last host below feature level 10, as far as this node has seen the
 * events. Later losses are committed records (core/state/outage_records.h). */
#pragma once

#include "core/node/catalog/service_index.h"
#include "core/state/outage_records.h"

/* A zeroed struct is an empty list. */
struct hm_lost_services {
    struct hm_lost_service *items; /* names are unique, ignoring case */
    size_t count;
    struct hm_index by_name;
    uint64_t next_sweep_ms; /* Unix time from which expired items are removed again */
};

/* Adds or replaces one service, unless the service is in `offers` or the list is full. */
void hm_lost_services_put(struct hm_lost_services *lost, const struct hm_lost_service *service,
                          const struct hm_service_index *offers);
/* Records that the host with this config was removed as failed at `failed_at` (Unix time in ms).
 * Adds each of its services that is not in `offers`, until the list is full. */
void hm_lost_services_add(struct hm_lost_services *lost, const struct hm_name *host,
                          const struct hm_host_config *config,
                          const struct hm_service_index *offers, uint64_t failed_at);
/* Removes the services of `config` from the list, because a host provides them again. */
void hm_lost_services_remove(struct hm_lost_services *lost, const struct hm_host_config *config);
/* Removes the service `name`, and the services whose last host was `name`. */
void hm_lost_services_forget(struct hm_lost_services *lost, const struct hm_name *name);
void hm_lost_services_fini(struct hm_lost_services *lost);
