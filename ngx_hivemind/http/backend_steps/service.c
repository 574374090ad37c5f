#include "ngx_hivemind/http/backend_steps/service.h"

#include "ngx_hivemind/common/attempts.h"
#include "ngx_hivemind/http/request/client_location.h"
#include "ngx_hivemind/http/site_steps/login.h"
#include "ngx_hivemind/http/site_steps/login_check.h"
#include "ngx_hivemind/process/shared_memory.h"

bool ngx_http_hivemind_read_target(ngx_http_request_t *r,
                                   struct ngx_http_hivemind_upstream_conf *upstream,
                                   struct hm_balance_target *target, ngx_str_t *value)
{
    ngx_str_t client;
    if (ngx_http_complex_value(r, &upstream->value, value) != NGX_OK) {
        *value = (ngx_str_t)ngx_string("");
    }
    bool may_exist = ngx_hivemind_set_target(&upstream->common, *value, target);
    target->router = upstream->router;
    target->router.counts = upstream->is_routed ? ngx_hivemind_counts : NULL;
    if (upstream->client.lengths && /* `router` already has a constant location */
        ngx_http_complex_value(r, &upstream->client, &client) == NGX_OK) {
        (void)ngx_http_hivemind_read_client_location(&client, &target->router);
    }
    return may_exist;
}

/* Disables caching if the cache key cannot distinguish sites. Without `proxy_cache_key`, the key
 * contains the name of the upstream, which all sites share. */
static void disable_ambiguous_caching(ngx_http_request_t *r,
                                      const struct ngx_http_hivemind_upstream_conf *upstream)
{
#if (NGX_HTTP_CACHE)
    static bool reported; /* this worker has logged the warning */
    if (upstream->value.lengths && r->cache && r->cache->keys.nelts > 1) {
        r->upstream->cacheable = 0;
        if (!reported) {
            ngx_log_error(
                NGX_LOG_ERR, r->connection->log, 0,
                "hivemind: responses are not cached, because the cache key is the same for all "
                "virtual hosts. Set \"proxy_cache_key $scheme://$host$request_uri;\"");
        }
        reported = true;
    }
#endif
}

ngx_int_t ngx_http_hivemind_select_service(struct ngx_http_hivemind_upstream_request *request)
{
    ngx_http_request_t *r = request->r;
    struct ngx_http_hivemind_upstream_conf *upstream = request->conf;
    struct ngx_hivemind_peer *peer = &request->peer;
    request->may_exist = ngx_http_hivemind_read_target(r, upstream, &peer->target, &peer->value);
    if (ngx_http_hivemind_is_login_check(r)) {
        ngx_http_hivemind_route_login_check(r, &peer->target);
        request->outcome.has_verdict = ngx_http_hivemind_has_verdict;
        peer->has_path_route = request->may_exist = true;
    }
    disable_ambiguous_caching(r, upstream);
    return NGX_OK;
}
