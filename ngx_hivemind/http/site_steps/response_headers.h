/* The key `response_headers` of a site and its routes. */
#pragma once

#include "ngx_hivemind/http/request/module.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The step that applies the key, also to the responses of other upstreams and of nginx itself.
 * Returns NGX_ERROR if memory is exhausted. */
ngx_int_t ngx_http_hivemind_set_site_headers(ngx_http_request_t *r);

/* Notes that the request's site has no such headers, which spares the step a lookup. Any context of
 * the module is that note, so an internal redirect clears it. */
static inline void ngx_http_hivemind_skip_site_headers(ngx_http_request_t *r)
{
    ngx_http_set_ctx(r, r, ngx_http_hivemind_module);
}

#pragma GCC visibility pop
