/* The routes of a site: the service and the `timeout` of a path. */
#pragma once

#include "ngx_hivemind/http/upstream/upstream_request.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The step that calls ngx_http_hivemind_match_route for a request to a virtual host. Never fails.
 */
ngx_int_t ngx_http_hivemind_follow_route(struct ngx_http_hivemind_upstream_request *request);
/* Sets `route`, and replaces the target if the route leads to another service. The target must be
 * the service of the virtual host. */
void ngx_http_hivemind_match_route(struct ngx_http_hivemind_upstream_request *request);

#pragma GCC visibility pop
