/* The key `login`: passwords and forward authentication. Starts a check (login_check.h), and
 * applies its verdict. docs/internals/declared-sites.md explains why no failure admits a client. */
#pragma once

#include "ngx_hivemind/http/request/site_request.h"

#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The step that removes the identity that the client claims, and enforces `logins`. Returns
 * NGX_AGAIN while a check runs. nginx repeats the steps after each check. */
ngx_int_t ngx_http_hivemind_require_login(struct ngx_http_hivemind_site_request *request);
/* Returns true if ngx_http_hivemind_require_login has let the request proceed with this site and
 * these logins, and has never refused it. */
bool ngx_http_hivemind_has_passed_login(const ngx_http_request_t *r, const struct hm_site *site,
                                        struct ngx_http_hivemind_logins logins);

/* Returns true if the upstream of a check has received an answer that admits, refuses or redirects
 * the client. After any other answer, the client gets status 502. */
bool ngx_http_hivemind_has_verdict(const ngx_http_upstream_t *upstream);

#pragma GCC visibility pop
