/* Proxy loop detection. If an announced port belongs to an nginx that has no `server` for the
 * site, the request would circulate between nginx nodes until connections run out. Each request
 * therefore counts its passes to a service in the CDN-Loop header (RFC 8586), with a code
 * derived from the cluster key so that clients cannot forge it. A few passes are allowed,
 * because an application may call its own site and forward the client's headers. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#include "core/base/ids.h"

#include <stdbool.h>

/* Adds the loop marker to u->request_bufs before a request is sent to `service`. Returns
 * NGX_DECLINED if the request is looping and must not be sent; the response then reports the
 * loop in the same header, and is not cacheable. `line_end` is the result of
 * ngx_http_hivemind_find_request_line_end, and is invalid afterward. */
ngx_int_t ngx_http_hivemind_mark(ngx_http_request_t *r, const struct hm_name *service,
                                 u_char *line_end);

/* Returns true if the request header `name` (lower case) contains `text`. */
bool ngx_http_hivemind_has_header(ngx_http_request_t *r, const char *name, const char *text);

/* Adds a response header. Both strings must outlive the request. Returns NULL if out of memory. */
ngx_table_elt_t *ngx_http_hivemind_add_header(ngx_http_request_t *r, const char *name,
                                              const char *value);

/* Returns the CRLF after the request line in the first buffer of an upstream request that nginx has
 * built. The headers follow in the same buffer. Returns NULL if the protocol is not HTTP/1. */
u_char *ngx_http_hivemind_find_request_line_end(const ngx_http_upstream_t *u);
