/* Adapts a backend's response to the client's connection, based on the response headers. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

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

#pragma GCC visibility pop
