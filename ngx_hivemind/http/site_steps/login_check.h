/* The *check* of a login: the subrequest that asks an instance of the login service about a
 * request. A login with `users` has a check without a subrequest, which only records the verdict.
 */
#pragma once

#include "ngx_hivemind/routing/load_balancer.h"
#include "ngx_hivemind/routing/site_rules.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

enum ngx_hivemind_login_stage {
    NGX_HIVEMIND_CHECK_RUNNING,
    NGX_HIVEMIND_CHECK_ENDED,
    NGX_HIVEMIND_CHECK_ADMITTED,
    NGX_HIVEMIND_CHECK_REFUSED,
};

/* A check is a cleanup entry of the request's pool, and so survives internal redirects. */
struct ngx_http_hivemind_login_check {
    enum ngx_hivemind_login_stage stage;
    const struct ngx_http_hivemind_login_check
        *previous;              /* of the same request; it has admitted the client */
    struct hm_site_login login; /* a copy in the pool */
    uint32_t site;              /* the site's number and traits */
    unsigned traits;
    ngx_http_upstream_t *upstream; /* NULL until the check is routed to the login service */
    ngx_int_t status;              /* for NGX_HIVEMIND_CHECK_REFUSED */
    ngx_http_post_subrequest_t completion;
    ngx_event_t body_timer; /* set only while nginx reads the body of the answer */
};

/* Returns the newest check of the main request, or NULL. */
struct ngx_http_hivemind_login_check *
ngx_http_hivemind_find_login_check(const ngx_http_request_t *r);
/* Adds a check without a subrequest, which is NGX_HIVEMIND_CHECK_REFUSED with status 500. Returns
 * NULL if memory is exhausted. */
struct ngx_http_hivemind_login_check *
ngx_http_hivemind_add_login_check(ngx_http_request_t *r, const struct hm_site *site,
                                  const struct hm_site_login *login);
/* Starts a check of the main request. Returns NGX_AGAIN, or status 500. */
ngx_int_t ngx_http_hivemind_begin_login_check(ngx_http_request_t *r, const struct hm_site *site,
                                              const struct hm_site_login *login);

/* The completion handler of a check. */
ngx_int_t ngx_http_hivemind_end_login_check(ngx_http_request_t *r, void *data, ngx_int_t result);

static inline bool ngx_http_hivemind_is_login_check(const ngx_http_request_t *r)
{
    return r->post_subrequest && r->post_subrequest->handler == ngx_http_hivemind_end_login_check;
}

/* Replaces the site steps in the pre-access phase of a check. Returns NGX_DECLINED, or an HTTP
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
