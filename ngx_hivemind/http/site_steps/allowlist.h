/* The key `allow`: the IP allowlists of a site and of its routes. */
#pragma once

#include "ngx_hivemind/http/request/reasons.h"
#include "ngx_hivemind/http/request/site_request.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The step that applies the allowlists that cover all paths of the site. */
ngx_int_t ngx_http_hivemind_check_allowlist(struct ngx_http_hivemind_site_request *request);
/* Applies the allowlists of some routes of a site. Returns NGX_OK or an HTTP status, and records
 * `reason` for a refusal. */
ngx_int_t ngx_http_hivemind_check_route_allowlists(ngx_http_request_t *r,
                                                   const struct hm_site *site,
                                                   hm_route_set restrictions,
                                                   enum ngx_hivemind_reason reason);
/* Returns true if `allow`, a list as in a declaration, admits the client. Logs nothing. */
[[nodiscard]] bool ngx_http_hivemind_is_on_allowlist(ngx_http_request_t *r, struct hm_bytes allow);

#pragma GCC visibility pop
