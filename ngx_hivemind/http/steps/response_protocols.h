/* Adapts a backend's response to the client's connection, based on the response headers. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#include <stdbool.h>

#pragma GCC visibility push(hidden)

/* The step that adapts the response of an upstream with `hivemind`. Never fails.
 *
 * Removes the header Upgrade for HTTP/2 and later, where clients must reject the response (RFC
 * 9113, section 8.2.2). Apache sends that header to advertise HTTP/2, and `proxy_hide_header` would
 * also break WebSockets.
 *
 * Disables buffering for server-sent events, which nginx would otherwise hold back until its TLS
 * buffer is full. */
ngx_int_t ngx_http_hivemind_adapt_response(ngx_http_request_t *r);

/* Returns true if the response consists of server-sent events. */
bool ngx_http_hivemind_is_event_stream(const ngx_http_request_t *r);
/* Returns true if the headers or trailers of the upstream's response have a gRPC status that blames
 * the server. Call only after the response's header was sent. */
bool ngx_http_hivemind_has_grpc_error(const ngx_http_request_t *r);

#pragma GCC visibility pop
