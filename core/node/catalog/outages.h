/* The unavailable services and sites of a catalog, for metrics, alerts and the list of problems. */
#pragma once

#include "core/node/catalog/catalog.h"

/* A zeroed struct is an empty list. */
struct hm_outages {
    struct hm_outage *items; /* the virtual hosts are valid until the catalog changes */
    size_t count;
    size_t site_count; /* number of items with a virtual host; at most 16,384 */
    size_t work;       /* number of services and sites that were examined */
    struct hm_arena arena;
};

/* Fills the empty list `out`. The sites of an unavailable service are omitted. The outage of a
 * route has the service that the route leads to, and the virtual host "NAME/PREFIX". Reads only the
 * instances of services that have changed. */
void hm_outages_collect(const struct hm_catalog *catalog, struct hm_outages *out);
void hm_outages_fini(struct hm_outages *outages);
