/* The key `redirect` and the redirects of names, and the functions that write any redirect. */
#pragma once

#include "ngx_hivemind/http/request/site_request.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The step that redirects a main request if the name or a route of the site redirects. */
ngx_int_t ngx_http_hivemind_apply_redirects(struct ngx_http_hivemind_site_request *request);

/* Sets the headers Location, to a copy of `url`, and Cache-Control. Returns `status`, or status 500
 * if memory is exhausted. */
ngx_int_t ngx_http_hivemind_redirect(ngx_http_request_t *r, ngx_int_t status, struct hm_bytes url,
                                     const char *cache_control);
/* Appends the scheme, host and port that the client has requested. */
void ngx_http_hivemind_write_origin(ngx_http_request_t *r, struct hm_buf *out);
/* Appends `text` as ngx_escape_uri encodes it. */
void ngx_http_hivemind_write_escaped(struct hm_bytes text, ngx_uint_t type, struct hm_buf *out);

#pragma GCC visibility pop
