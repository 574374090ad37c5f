/* The routes that the fuzzers of role http serve. An extension builds the same fuzzers with its own
 * definitions of the first two declarations; no_extension.c has the defaults. */
#pragma once

#include "core/base/assert.h"
#include "modules/roles/http/server/extension.h"

extern const struct hm_http_extension *const fuzzed_extension; /* NULL: none */
/* Returns the extension's state for a server without a node. */
void *fuzzed_extension_state(void);

/* Returns a NULL-terminated list. */
static inline const struct hm_http_route *const *all_routes(void)
{
    static const struct hm_http_route *routes[128];
    size_t count = 0;
    if (routes[0]) {
        return routes;
    }
    for (size_t i = 0; hm_http_routes_builtin[i]; i++) {
        routes[count++] = hm_http_routes_builtin[i];
    }
    for (size_t i = 0; fuzzed_extension && fuzzed_extension->tables[i]; i++) {
        for (const struct hm_http_route *route = fuzzed_extension->tables[i]; route->method;
             route++) {
            HM_ASSERT(count + 1 < sizeof routes / sizeof *routes);
            routes[count++] = route;
        }
    }
    return routes;
}
