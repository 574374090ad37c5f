/* Combines the built-in routes with the routes that modules define (hivemind/http.h). */
#pragma once

#include "modules/roles/http/server/api.h"

/* Returns true if the extension's module is installed. Runs none of its code. */
bool hm_http_extension_is_installed(const struct hm_conf_node *root);
/* Loads the extension. Returns NULL, with the reason in `why`, if it is missing or unusable.
 * `root` is the node's configuration, or NULL. */
const struct hm_http_extension *hm_http_extension_load(const struct hm_conf_node *root,
                                                       struct hm_buf *why);
/* The records of a module that cannot be loaded are shown without their values. */
void hm_http_load_control_sides(const struct hm_conf_node *root, struct hm_control_sides *out);
/* Returns a NULL-terminated list of the built-in routes, the routes of `extension` unless it is
 * NULL, and the routes of the installed modules. `complaints` receives the reasons for any skipped
 * routes. */
const struct hm_http_route *const *hm_http_role_routes(const struct hm_conf_node *root,
                                                       const struct hm_http_extension *extension,
                                                       struct hm_buf *complaints);
/* Frees the result of hm_http_role_routes. Accepts NULL. */
void hm_http_role_routes_free(const struct hm_http_route *const *routes);
