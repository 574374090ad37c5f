/* The health check of an application's Unix socket. The node's user usually cannot open that
 * socket, so the service block tests it. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* A handler of the pre-access phase. Returns status 503 for HM_BLOCK_READY_PATH of a service block
 * whose Unix socket accepts no connection, and otherwise NGX_DECLINED. Sends no request. */
ngx_int_t ngx_http_hivemind_check_block_socket(ngx_http_request_t *r);

#pragma GCC visibility pop
