/* The page of `hivemind_status`: the routing table as JSON, or its metrics for Prometheus. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The content handler of the directive. */
ngx_int_t ngx_http_hivemind_send_status(ngx_http_request_t *r);

#pragma GCC visibility pop
