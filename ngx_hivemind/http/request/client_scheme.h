/* The scheme that the client used. Redirects, the sticky cookie and the variables all use this one
 * definition; if they disagreed, a client could be redirected in a loop. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#include <stdbool.h>

#pragma GCC visibility push(hidden)

/* Returns true if the connection uses TLS, or if the first value of X-Forwarded-Proto or the first
 * `proto` parameter of Forwarded (RFC 7239, section 5.4) is "https". Each proxy appends a value, so
 * the first value describes the client. Several header lines count as one list. */
bool ngx_http_hivemind_is_https(ngx_http_request_t *r);

#pragma GCC visibility pop
