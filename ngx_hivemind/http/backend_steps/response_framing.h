/* Keeps the surplus bytes of one response from reaching the next client on a reused connection.
 * HTTP/1 ties a response to its request only by their order. */
#pragma once

#include "ngx_hivemind/http/upstream/upstream_request.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The step that makes nginx refuse a response without a status line, and close a connection on
 * which a forbidden body may follow. Needs `line_end` and `has_connection_auth`. Never fails. */
ngx_int_t ngx_http_hivemind_watch_framing(struct ngx_http_hivemind_upstream_request *request);

#pragma GCC visibility pop
