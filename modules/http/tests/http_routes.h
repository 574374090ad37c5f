/* All routes of role http, for its fuzzers. */
#pragma once

#include "core/base/assert.h"
#include "modules/http/consul_catalog.h"

/* With those of Consul's API; NULL at the end. */
static inline const struct hm_http_route *const *all_routes(void)
{
    static const struct hm_http_route *routes[128];
    const struct hm_http_route *const tables[] = {hm_http_consul_reads, hm_http_consul_agent,
                                                  hm_http_consul_checks};
    size_t count = 0;
    if (routes[0]) {
        return routes;
    }
    for (size_t i = 0; hm_http_routes_own[i]; i++) {
        routes[count++] = hm_http_routes_own[i];
    }
    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) {
        for (const struct hm_http_route *route = tables[i]; route->method; route++) {
            HM_ASSERT(count + 1 < sizeof routes / sizeof *routes);
            routes[count++] = route;
        }
    }
    return routes;
}
