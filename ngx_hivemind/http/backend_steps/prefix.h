/* The key `strip`: removes the prefix of a route from the request that nginx has built for the
 * backend. */
#pragma once

#include "ngx_hivemind/http/upstream/upstream_request.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The step that removes the prefix of `route`, or else the extra leading slashes of a path that is
 * routed to another service. If that is impossible, the target loses its service, so the client
 * gets status 502. Always returns NGX_OK. */
ngx_int_t ngx_http_hivemind_strip_prefix(struct ngx_http_hivemind_upstream_request *request);

#pragma GCC visibility pop
