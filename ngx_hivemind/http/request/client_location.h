/* The client's geographic location, from the parameter client= or from the query of the status
 * page. */
#pragma once

#include "ngx_hivemind/routing/load_balancer.h"

#include <ngx_config.h>
#include <ngx_core.h>

#pragma GCC visibility push(hidden)

/* Parses "LATITUDE,LONGITUDE", which may be percent-encoded. Sets and returns `router->is_located`.
 */
bool ngx_http_hivemind_read_client_location(const ngx_str_t *text, struct hm_router *router);

#pragma GCC visibility pop
