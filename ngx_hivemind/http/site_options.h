/* The keys `max_body_size`, `response_headers` and `redirect`, and the redirects of names. */
#pragma once

#include "ngx_hivemind/routing/site_rules.h"

#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* Applies the limit of `site`, which may be NULL, or else the limit of the location, to the
 * Content-Length of a main request. Returns NGX_OK or an HTTP status. */
ngx_int_t ngx_http_hivemind_limit_body(ngx_http_request_t *r, const struct hm_site *site);
/* Call from a request body filter. Applies the same limit to the received part of a body of unknown
 * length. Returns NGX_OK, or an HTTP status after it has dropped the body and stopped reading. */
ngx_int_t ngx_http_hivemind_limit_chunks(ngx_http_request_t *r, const struct hm_site *site);

/* Call from a header filter. Returns false if memory is exhausted. */
bool ngx_http_hivemind_set_site_headers(ngx_http_request_t *r, const struct hm_site *site);

/* Returns an HTTP status if the name or a route of `site` redirects, and otherwise NGX_DECLINED. */
ngx_int_t ngx_http_hivemind_apply_redirects(ngx_http_request_t *r, const struct hm_site *site);
/* Sets the headers Location, to a copy of `url`, and Cache-Control. Returns `status`, or status 500
 * if memory is exhausted. */
ngx_int_t ngx_http_hivemind_redirect(ngx_http_request_t *r, ngx_int_t status, struct hm_bytes url,
                                     const char *cache_control);
/* Appends the scheme, host and port that the client has requested. */
void ngx_http_hivemind_write_origin(ngx_http_request_t *r, struct hm_buf *out);
/* Appends `text` as ngx_escape_uri encodes it. */
void ngx_http_hivemind_write_escaped(struct hm_bytes text, ngx_uint_t type, struct hm_buf *out);

#pragma GCC visibility pop
