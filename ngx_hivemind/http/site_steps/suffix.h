/* Rails and similar frameworks serve /admin also as /admin.json, so the allowlist and the login of
 * a route cover its prefix with a suffix. path.c finds the routes to which that applies. */
#pragma once

#include "ngx_hivemind/http/request/site_request.h"

#pragma GCC visibility push(hidden)

/* The step that applies the allowlists of `suffix_restrictions`. */
ngx_int_t ngx_http_hivemind_check_suffix(struct ngx_http_hivemind_site_request *request);
/* Records the suffix as the reason for which a login refuses the request, and raises the notice.
 * Call before the refusal records its own reason. */
void ngx_http_hivemind_report_login_suffix(ngx_http_request_t *r, const struct hm_site *site);

#pragma GCC visibility pop
