/* Recognizes server-sent events and gRPC errors, whose status does not describe them. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* Returns true if the response consists of server-sent events. */
bool ngx_http_hivemind_is_event_stream(const ngx_http_request_t *r);
/* Returns true if the headers or trailers of the upstream's response have a gRPC status that blames
 * the server. Call only after the response's header was sent. */
bool ngx_http_hivemind_has_grpc_error(const ngx_http_request_t *r);

#pragma GCC visibility pop
