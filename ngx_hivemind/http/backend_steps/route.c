#include "ngx_hivemind/http/backend_steps/route.h"

#include "ngx_hivemind/common/attempts.h"
#include "ngx_hivemind/common/site_lookup.h"
#include "ngx_hivemind/http/site_steps/login_check.h"
#include "ngx_hivemind/process/shared_memory.h"

void ngx_http_hivemind_match_route(struct ngx_http_hivemind_upstream_request *request)
{
    struct ngx_hivemind_peer *peer = &request->peer;
    const struct hm_site *site = ngx_hivemind_find_site(peer->value);
    const struct hm_bytes path = {request->r->uri.data, request->r->uri.len};
    const struct hm_declared_route *route =
        site->declaration.routes_count ? hm_site_find_route(&site->declaration, path) : NULL;
    peer->has_path_route = hm_site_is_left_by(site, route);
    request->is_stripped = route && route->strip;
    request->timeout.ms =
        site->has_options
            ? hm_site_find_options(&site->declaration, path, HM_SITE_OPTION_TIMEOUT)->timeout_ms
            : 0;
    request->route = route;
    if (peer->has_path_route) {
        peer->target.service = route->service;
        peer->target.site = NGX_HIVEMIND_ROUTED_SITE;
        peer->target.traits = hm_destination_of_route(site->traits).traits;
        peer->route_generation = site->generation;
    }
}

ngx_int_t ngx_http_hivemind_follow_route(struct ngx_http_hivemind_upstream_request *request)
{
    if (request->peer.conf->by_vhost && hm_table_has_rules(&ngx_hivemind_table) &&
        request->may_exist && !ngx_http_hivemind_is_login_check(request->r)) {
        ngx_http_hivemind_match_route(request);
    }
    return NGX_OK;
}
