/* The page of `hivemind_ready`. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The handler of `hivemind_ready`: status 200 if the routing table is complete and this machine is
 * not drained, otherwise 503. */
ngx_int_t ngx_http_hivemind_send_readiness(ngx_http_request_t *r);

#pragma GCC visibility pop
