/* The key `login`: forward authentication. A subrequest, the *check*, asks an instance of the login
 * service about the request. docs/internals/declared-sites.md explains why no failure admits a
 * client. */
#pragma once

#include "ngx_hivemind/http/site_request.h"
#include "ngx_hivemind/routing/load_balancer.h"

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

/* The completion handler of a check. */
ngx_int_t ngx_http_hivemind_end_login_check(ngx_http_request_t *r, void *data, ngx_int_t result);

static inline bool ngx_http_hivemind_is_login_check(const ngx_http_request_t *r)
{
    return r->post_subrequest && r->post_subrequest->handler == ngx_http_hivemind_end_login_check;
}

/* Replaces the rules of sites in the pre-access phase of a check. Returns NGX_DECLINED, or an HTTP
 * status if the server lacks the location for checks. */
ngx_int_t ngx_http_hivemind_prepare_login_check(ngx_http_request_t *r);
/* Call when a check enters an upstream of the cluster, and before `target` is used. Directs
 * `target` to the login service. Only the response of this upstream can admit the client. */
void ngx_http_hivemind_route_login_check(ngx_http_request_t *r, struct hm_balance_target *target);
/* Call after the configuration is parsed. nginx reuses a connection only after it has read the
 * whole answer, so these filters read and discard the body of a check, within limits of size and
 * time. The body does not affect the verdict, even if the body is incomplete or invalid. */
void ngx_http_hivemind_add_login_filters(void);

#pragma GCC visibility pop
