/* Decides which kept-alive connections to a backend a request may reuse, and may leave to others.
 */
#pragma once

#include "ngx_hivemind/http/upstream/upstream_request.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The step that sets `line_end`, `has_connection_auth` and the peer's `kind`. Never fails. */
ngx_int_t ngx_http_hivemind_classify_connection(struct ngx_http_hivemind_upstream_request *request);
/* Returns a hash that identifies the connections that the request may reuse. */
uint64_t
ngx_http_hivemind_hash_connection_kind(const struct ngx_http_hivemind_upstream_request *request);
/* Call for each attempt of a request with NTLM or Negotiate credentials. Makes nginx keep the
 * connection alive only while the handshake continues. */
void ngx_http_hivemind_limit_keepalive(ngx_peer_connection_t *pc,
                                       const struct ngx_http_hivemind_upstream_request *request);
/* Moves the connection that "keepalive" has just saved, if any, to the upstream's pool, which must
 * exist. Requests that connection again, so the module's `get` handler must only return NGX_OK
 * while `is_reclaiming` is set. */
void ngx_http_hivemind_reclaim_connection(ngx_peer_connection_t *pc,
                                          struct ngx_http_hivemind_upstream_request *request);

#pragma GCC visibility pop
