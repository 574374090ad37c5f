/* The key `deny` of a site. */
#pragma once

#include "ngx_hivemind/http/request/site_request.h"

#pragma GCC visibility push(hidden)

/* The step that refuses a request if the denylist has any address that an allowlist would examine.
 */
ngx_int_t ngx_http_hivemind_check_denylist(struct ngx_http_hivemind_site_request *request);

#pragma GCC visibility pop
