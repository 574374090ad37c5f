/* Proxy loop detection. If an announced port belongs to an nginx that has no `server` for the
 * site, the request would circulate between nginx nodes until connections run out. Each request
 * therefore counts its passes to a service in the CDN-Loop header (RFC 8586), with a code
 * derived from the cluster key so that clients cannot forge it. A few passes are allowed,
 * because an application may call its own site and forward the client's headers. */
#pragma once

#include "ngx_hivemind/http/upstream/upstream_request.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The step that adds the loop mark to the request for the backend. A looping request gets
 * `is_looping`, and must not be sent; its response reports the loop in the same header,
 * and is not cacheable. */
ngx_int_t ngx_http_hivemind_detect_loop(struct ngx_http_hivemind_upstream_request *request);

#pragma GCC visibility pop
