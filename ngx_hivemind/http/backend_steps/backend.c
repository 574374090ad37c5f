#include "ngx_hivemind/http/backend_steps/backend.h"

#include "core/base/hash.h"
#include "ngx_hivemind/common/attempts.h"
#include "ngx_hivemind/common/site_lookup.h"
#include "ngx_hivemind/common/unresponsive_endpoints.h"
#include "ngx_hivemind/http/backend_steps/connection_reuse.h"
#include "ngx_hivemind/http/backend_steps/retries.h"
#include "ngx_hivemind/http/backend_steps/waiting_requests.h"
#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/request/reasons.h"
#include "ngx_hivemind/http/request/response_kinds.h"
#include "ngx_hivemind/http/request/service_summary.h"
#include "ngx_hivemind/http/request/timeouts.h"
#include "ngx_hivemind/http/site_steps/pause.h"
#include "ngx_hivemind/http/site_steps/target_access.h"
#include "ngx_hivemind/http/upstream/backend_tls.h"
#include "ngx_hivemind/http/upstream/idle_connections.h"
#include "ngx_hivemind/http/upstream/sticky_sessions.h"
#include "ngx_hivemind/process/shared_memory.h"

/* Applies the settings of the target's service to the next try. They are read for each try, because
 * a waiting request learns them only when the service has an instance. Sets `is_sticky` and
 * `cookie` if sessions are sticky. Returns NGX_ERROR if memory is exhausted. */
static ngx_int_t apply_service_settings(struct ngx_http_hivemind_upstream_request *request,
                                        bool *is_sticky, struct ngx_http_hivemind_cookie *cookie)
{
    struct ngx_hivemind_peer *peer = &request->peer;
    ngx_http_request_t *r = request->r;
    struct hm_bytes sticky = request->conf->sticky;
    request->has_rules |= hm_table_has_rules(&ngx_hivemind_table);
    if (!request->has_rules && sticky.size == 0) {
        return NGX_OK;
    }
    const struct hm_site *service = ngx_hivemind_find_service(&peer->target.service);
    bool uses_tls = hm_site_setting(service, HM_BACKEND_HTTPS_TAG).size ||
                    (peer->target.tag && hm_site_setting(service, HM_RULE_UNLISTED_HTTPS).size);
    sticky = sticky.size ? sticky : hm_site_setting(service, HM_STICKY_TAG);
    ngx_int_t selected = ngx_http_hivemind_select_backend_tls(r, uses_tls);
    if (selected == NGX_ERROR) {
        return NGX_ERROR;
    }
    if (selected == NGX_OK) {
        peer->kind = ngx_http_hivemind_hash_connection_kind(request);
    }
    *is_sticky =
        ngx_http_hivemind_make_cookie(sticky, &peer->target.service, peer->has_path_route, cookie);
    peer->target.cookie_count =
        *is_sticky ? ngx_http_hivemind_read_cookies(r, request->conf->cookie_header, cookie,
                                                    peer->target.cookies, HM_BALANCE_COOKIES_MAX)
                   : 0;
    return NGX_OK;
}

/* Gives the attempt an idle connection to `addr`, if there is one. `generation` is that of the
 * table before the endpoint was chosen. Returns the result for nginx's `get` handler. */
static ngx_int_t find_connection(ngx_peer_connection_t *pc,
                                 struct ngx_http_hivemind_upstream_request *request,
                                 const struct hm_addr *addr, uint64_t generation)
{
    pc->cached = 0;
    pc->connection = NULL;
    if (request->conf->idle == NULL) {
        return NGX_OK;
    }
    const bool is_unchanged = generation == hm_table_generation(&ngx_hivemind_table);
    request->idle_key = (struct ngx_http_hivemind_idle_key){
        hm_hash_addr(addr), request->peer.tries.hash, is_unchanged ? generation : 0};
    return ngx_http_hivemind_take_idle(request->conf->idle, request->idle_key, pc) ? NGX_DONE
                                                                                   : NGX_OK;
}

static ngx_int_t get_peer(ngx_peer_connection_t *pc, void *data)
{
    struct ngx_http_hivemind_upstream_request *request = data;
    struct ngx_hivemind_peer *peer = &request->peer;
    struct hm_table_endpoint endpoint;
    struct ngx_http_hivemind_cookie cookie;
    bool is_sticky = false;
    if (request->is_reclaiming) {
        return NGX_OK;
    }
    ngx_http_hivemind_restore_timeout(request->r, &request->timeout);
    if (apply_service_settings(request, &is_sticky, &cookie) != NGX_OK ||
        !ngx_http_hivemind_apply_timeout(request->r, &request->timeout)) {
        return NGX_ERROR;
    }
    if (request->has_rules && ngx_http_hivemind_is_target_paused(request)) {
        request->outcome.reason = NGX_HIVEMIND_PAUSED_TARGET;
        request->r->upstream->cacheable = 0;
        pc->name = peer->group;
        return NGX_BUSY;
    }
    const uint64_t generation = hm_table_generation(&ngx_hivemind_table);
    enum hm_status status = ngx_hivemind_choose(peer, &endpoint);
    if (status != HM_OK) {
        if (ngx_http_hivemind_begin_wait(pc, request)) {
            return NGX_AGAIN;
        }
        if (peer->tries.count == 0) {
            ngx_hivemind_log_no_endpoint(peer, status);
        }
        request->outcome.reason = request->is_stripped && peer->target.service.size == 0
                                      ? NGX_HIVEMIND_STRIP_UNSUPPORTED
                                      : ngx_http_hivemind_explain_no_endpoint(peer, status);
        return NGX_BUSY;
    }
    request->outcome.reason = ngx_http_hivemind_check_target(request);
    if (request->outcome.reason != NGX_HIVEMIND_NO_REASON) {
        ngx_http_hivemind_end_try(request, HM_BALANCE_UNTRIED);
        request->r->upstream->cacheable = 0; /* the 502 applies only to this client */
        pc->name = peer->group;
        return NGX_BUSY;
    }
    uint64_t value = is_sticky ? hm_endpoint_cookie(&endpoint) : 0;
    if (is_sticky &&
        !HM_FIND(peer->target.cookies, peer->target.cookie_count, sent, *sent == value)) {
        request->set_cookie = ngx_http_hivemind_write_cookie(request->r, &cookie, value);
    }
    if (request->has_connection_auth) {
        ngx_http_hivemind_limit_keepalive(pc, request);
    }
    /* Do not log failed probes of down endpoints while requests are waiting. */
    bool should_log = !peer->tries.probing || !ngx_http_hivemind_may_wait(peer);
    pc->log = should_log ? peer->pool->log : &ngx_http_hivemind_silent_log;
    pc->log_error = should_log ? NGX_ERROR_ERR : NGX_ERROR_INFO;
    /* nginx passes on a status listed in `proxy_next_upstream`, such as 503, only on the last
     * try. Without another endpoint, it would otherwise become a 502. */
    request->tries_left = pc->tries;
    if (!peer->tries.has_untried || ngx_http_hivemind_is_last_send(request)) {
        pc->tries = 1;
    }
    request->session = request->upstream->ssl ? peer->kind ^ hm_hash_addr(&endpoint.addr) : 0;
    return find_connection(pc, request, &endpoint.addr, generation);
}

/* Replaces get_peer for a looping request, to make it fail. */
static ngx_int_t get_no_peer(ngx_peer_connection_t *pc, void *data)
{
    struct ngx_http_hivemind_upstream_request *request = data;
    request->outcome.reason = NGX_HIVEMIND_REQUEST_LOOP;
    pc->name = request->peer.group;
    return NGX_BUSY;
}

/* After an event stream has begun, no other instance can take over, so a short timeout would only
 * cut a quiet stream. */
static bool needs_websocket_timeout(const ngx_http_request_t *r, ngx_msec_t timeout)
{
    const ngx_msec_t current = r->upstream->conf->read_timeout;
    if (r->upstream->upgrade) {
        return timeout && timeout != current;
    }
    return timeout > current && ngx_http_hivemind_is_event_stream(r);
}

static void poll_active_request(struct ngx_hivemind_peer *peer)
{
    struct ngx_http_hivemind_upstream_request *request =
        (struct ngx_http_hivemind_upstream_request *)peer;
    const ngx_http_upstream_t *upstream = request->upstream;
    if (peer->awaits_endpoint) {
        ngx_http_hivemind_wake_waiting_request(request);
        return;
    }
    ngx_msec_t timeout = request->conf->websocket_timeout;
    if (upstream->header_sent && needs_websocket_timeout(request->r, timeout)) {
        ngx_http_hivemind_set_websocket_timeout(request->r, timeout);
    }
    if (upstream->state->header_time != (ngx_msec_t)-1) {
        ngx_http_hivemind_note_response(peer, upstream->state);
        if (peer->target.router.counts) {
            hm_balance_note_stream(&ngx_hivemind_balance, &peer->tries);
        }
    }
    peer->is_repeatable = request->tries_left > 1 && !ngx_http_hivemind_is_last_send(request) &&
                          ngx_http_hivemind_is_safe_to_retry(request->r, upstream);
    peer->may_move = request->conf->closes_unresponsive && peer->is_repeatable;
    peer->seems_hung = peer->may_move && ngx_http_hivemind_seems_hung(peer);
    ngx_hivemind_check_attempt(peer, ngx_http_hivemind_is_connected(request),
                               upstream->request_body_sent || upstream->header_sent);
}

#if (NGX_HTTP_SSL || NGX_COMPAT)

static ngx_int_t set_session(ngx_peer_connection_t *pc, void *data)
{
    const struct ngx_http_hivemind_upstream_request *request = data;
    return ngx_http_hivemind_resume_session(pc->connection, request->session);
}

static void save_session(ngx_peer_connection_t *pc, void *data)
{
    const struct ngx_http_hivemind_upstream_request *request = data;
    ngx_http_hivemind_save_session(pc->connection, request->session);
}

#endif

ngx_int_t ngx_http_hivemind_attach_backend(struct ngx_http_hivemind_upstream_request *request)
{
    ngx_http_request_t *r = request->r;
    request->peer.watch = poll_active_request;
    r->upstream->peer.data = request;
#ifdef angie_version
    r->upstream->peer.ctx = r; /* Angie's `keepalive` needs the request here */
#endif
    r->upstream->peer.get = request->is_looping ? get_no_peer : get_peer;
    r->upstream->peer.free = ngx_http_hivemind_free_peer;
    r->upstream->peer.tries = HM_BALANCE_TRIES; /* each attempt lowers it */
#if (NGX_HTTP_SSL || NGX_COMPAT)
    r->upstream->peer.set_session = set_session;
    r->upstream->peer.save_session = save_session;
#endif
    return NGX_OK;
}
