/* Combines the built-in routes with the routes that modules define (hivemind/http.h). */
#pragma once

#include "modules/http/router.h"

/* Returns a NULL-terminated list of the built-in routes, the Consul routes if `consul` is true,
 * and the routes of the installed modules. `root` is the node's configuration, or NULL.
 * `complaints` receives the reasons for any skipped routes. */
const struct hm_http_route *const *hm_http_role_routes(const struct hm_conf_node *root, bool consul,
                                                       struct hm_buf *complaints);
/* Frees the routes; does nothing for NULL and hm_http_routes_own. */
void hm_http_role_routes_free(const struct hm_http_route *const *routes);
