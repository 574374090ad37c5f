/* The key `max_body_size`, and `client_max_body_size` where the module has taken that limit over
 * (location_settings.h). */
#pragma once

#include "ngx_hivemind/http/request/site_request.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

static inline bool ngx_http_hivemind_has_body(const ngx_http_request_t *r)
{
    return r->headers_in.content_length_n > 0 || r->headers_in.chunked;
}

/* The step that applies the limit of the site, or else the limit of the location, to the
 * Content-Length of a main request. */
ngx_int_t ngx_http_hivemind_limit_body(struct ngx_http_hivemind_site_request *request);
/* Installs the filter that applies the same limit to a body of unknown length, and refuses a body
 * that does not fit on the disk. Call after the configuration is parsed. */
void ngx_http_hivemind_add_size_filter(void);

#pragma GCC visibility pop
