/* Refuses a Host header with user information. nginx takes the site `a` from `a:@b`, but an
 * application that parses the header as part of a URL takes the site `b`. */
#pragma once

#include "ngx_hivemind/http/request/site_request.h"

#pragma GCC visibility push(hidden)

static inline bool ngx_http_hivemind_has_user_in_host(const ngx_http_request_t *r)
{
    const ngx_table_elt_t *host = r->headers_in.host;
    return host && memchr(host->value.data, '@', host->value.len);
}

ngx_http_hivemind_site_step ngx_http_hivemind_check_host_syntax;

#pragma GCC visibility pop
