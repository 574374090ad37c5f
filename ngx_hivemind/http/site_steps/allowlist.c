#include "ngx_hivemind/http/site_steps/allowlist.h"

#include "ngx_hivemind/common/client_addresses.h"
#include "ngx_hivemind/http/request/cache_bypass.h"
#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/request/reasons.h"
#include "ngx_hivemind/http/request/request_clients.h"
#include "ngx_hivemind/http/site_steps/shared_caches.h"

static bool admits_client(ngx_http_request_t *r, struct ngx_hivemind_allowlists lists)
{
    return !ngx_http_hivemind_lacks_headers(r) &&
           ngx_http_hivemind_test_clients(r, ngx_hivemind_allows_client, &lists);
}

bool ngx_http_hivemind_is_on_allowlist(ngx_http_request_t *r, struct hm_bytes allow)
{
    const struct hm_declared_route route = {.allow = allow};
    return admits_client(r, (struct ngx_hivemind_allowlists){.route = &route, .is_silent = true});
}

static ngx_int_t note_admission(ngx_http_request_t *r)
{
    return ngx_http_hivemind_note_passed_allowlist(r) ? NGX_OK : NGX_HTTP_INTERNAL_SERVER_ERROR;
}

ngx_int_t ngx_http_hivemind_check_allowlist(struct ngx_http_hivemind_site_request *request)
{
    const struct hm_site *site = request->site;
    if (!site->is_closed) {
        return NGX_OK;
    }
    if (!admits_client(request->r, (struct ngx_hivemind_allowlists){.site = site})) {
        return ngx_http_hivemind_refuse(request->r, NGX_HIVEMIND_SITE_ALLOWLIST);
    }
    return note_admission(request->r);
}

ngx_int_t ngx_http_hivemind_check_route_allowlists(ngx_http_request_t *r,
                                                   const struct hm_site *site,
                                                   hm_route_set restrictions,
                                                   enum ngx_hivemind_reason reason)
{
    if (restrictions == 0) {
        return NGX_OK;
    }
    ngx_http_hivemind_bypass_cache(r); /* a cached page would outlast the route */
    for (; restrictions; restrictions &= restrictions - 1) {
        const struct hm_declared_route *route = &site->routes[__builtin_ctz(restrictions)];
        const struct ngx_hivemind_allowlists lists = {
            .site = site, .route = route, .is_by_suffix = reason == NGX_HIVEMIND_ROUTE_SUFFIX};
        if (!admits_client(r, lists)) {
            return ngx_http_hivemind_refuse(r, reason);
        }
    }
    return note_admission(r);
}
