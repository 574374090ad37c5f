/* Counts services and instances by state, such as healthy or suspect. */
#pragma once

#include "core/node/catalog/catalog.h"

extern const char *const hm_instance_state_names[HM_INSTANCE_STATES];

struct hm_service_counts_tally {
    /* Counted once for each host and port, not for each address. */
    uint64_t instances[HM_INSTANCE_STATES];
    uint64_t services;
    uint64_t services_down; /* services without a healthy instance, or whose last host failed */
};

/* Counts all services and instances. Reads only the instances of services that have changed. */
void hm_service_counts_tally(const struct hm_catalog *catalog, struct hm_service_counts_tally *out);
