/* The rules for every connection to an application. Both hops apply them: an upstream with
 * `hivemind` (request_steps.c), and the upstream of a service block (block_upstreams.c). A rule
 * that only one hop applied would make a site's behavior depend on the nginx that a client chose.
 */
#pragma once

#include "ngx_hivemind/http/upstream/upstream_request.h"

#pragma GCC visibility push(hidden)

/* Call when nginx has built the request. `transport` belongs to the request's
 * ngx_http_hivemind_upstream_request, or else is the module's context in `r`. */
void ngx_http_hivemind_begin_transport(ngx_http_request_t *r,
                                       struct ngx_http_hivemind_transport *transport,
                                       bool is_http_1);
/* Call before nginx closes or keeps a connection on which it has begun to send the request.
 * `is_canceled`: the application must not complete the request, even if all of it was sent. */
void ngx_http_hivemind_end_transport(const ngx_http_upstream_t *upstream, bool is_canceled);

#pragma GCC visibility pop
