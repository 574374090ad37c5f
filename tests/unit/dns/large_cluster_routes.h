/* The routing table of an nginx that has the catalog of a large cluster (large_cluster.h). */
#pragma once

#include "ngx_hivemind/routing/route_builder.h"
#include "tests/unit/dns/large_cluster.h"

struct large_cluster_routes {
    struct hm_route_builder builder;
    struct hm_table table;
    struct hm_writer writer;
    struct hm_failure_cache known;
};

/* Returns an empty table that follows the catalog. Only one table can exist at a time. */
[[nodiscard]] struct large_cluster_routes *large_cluster_routes_new();
void large_cluster_routes_free(struct large_cluster_routes *routes);
/* Publishes all outdated routes. */
void large_cluster_routes_publish(struct large_cluster_routes *routes,
                                  const struct large_cluster *cluster);
