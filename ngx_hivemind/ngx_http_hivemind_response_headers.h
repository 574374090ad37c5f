/* Adapts a backend's response to the client's connection, based on the response headers. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

/* Call from a header filter, for a request that has an upstream.
 *
 * Removes the header Upgrade for HTTP/2 and later, where clients must reject the response (RFC
 * 9113, section 8.2.2). Apache sends that header to advertise HTTP/2, and `proxy_hide_header` would
 * also break WebSockets.
 *
 * Disables buffering for server-sent events, which nginx would otherwise hold back until its TLS
 * buffer is full. */
void ngx_http_hivemind_adapt_response(ngx_http_request_t *r);
