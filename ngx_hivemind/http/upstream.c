/* The HTTP module: upstreams whose servers are the endpoints of a service. */
#include "core/base/hash.h"
#include "core/conf/value.h"
#include "ngx_hivemind/common/attempts.h"
#include "ngx_hivemind/common/site_lookup.h"
#include "ngx_hivemind/common/unresponsive_endpoints.h"
#include "ngx_hivemind/common/upstream_directive.h"
#include "ngx_hivemind/http/backend_tls.h"
#include "ngx_hivemind/http/connection_auth.h"
#include "ngx_hivemind/http/location_settings.h"
#include "ngx_hivemind/http/module.h"
#include "ngx_hivemind/http/outcome.h"
#include "ngx_hivemind/http/retries.h"
#include "ngx_hivemind/http/server_selection.h"
#include "ngx_hivemind/http/status_page.h"
#include "ngx_hivemind/http/steps/login.h"
#include "ngx_hivemind/http/steps/loop_detection.h"
#include "ngx_hivemind/http/steps/response_protocols.h"
#include "ngx_hivemind/http/sticky_sessions.h"
#include "ngx_hivemind/http/timeouts.h"
#include "ngx_hivemind/process/configuration.h"
#include "ngx_hivemind/process/shared_memory.h"
#include "ngx_hivemind/routing/prefix_removal.h"
#include "ngx_hivemind/routing/table_json.h"

#include <ngx_http.h>

/* An invalid descriptor, so that any query of the socket's state fails. */
#define NO_SOCKET INT_MAX

#define PROXY_AUTHENTICATION_REQUIRED 407

/* How often a request may be sent. A kept-alive connection that seems stale counts, because the
 * request itself may have crashed the application. */
#define SENDS_MAX HM_BALANCE_TRIES

/* upstream { hivemind service=VALUE; } or vhost=VALUE */
struct upstream_conf {
    struct ngx_hivemind_upstream common; /* first, because http/location_settings.c reads it */
    ngx_http_complex_value_t value;
    ngx_http_complex_value_t tag;
    ngx_http_complex_value_t hash;
    /* False after the configuration was read if another balancing method has replaced this
     * module's. */
    bool balances;
    bool is_routed; /* `router` selects the endpoints */
    struct hm_router router;
    ngx_http_complex_value_t client; /* the client's location, if it has variables */
    struct hm_bytes sticky;      /* the parameter sticky=, which overrides the services' settings */
    struct hm_bytes cookie_name; /* points into `sticky`; may be empty */
    ngx_int_t cookie_header;     /* index of the variable $http_cookie */
    /* Read timeout for WebSocket connections; 0: `proxy_read_timeout` applies. */
    ngx_msec_t websocket_timeout;
    bool closes_unresponsive; /* the parameter close=unresponsive */
    /* The handler that free_authenticated_peer replaces, usually that of "keepalive". */
    ngx_event_free_peer_pt outer_free_peer;
};

/* State of one request. */
struct request {
    /* Must be the first field, so that the pointers are interchangeable. */
    struct ngx_hivemind_peer peer;
    struct ngx_http_hivemind_outcome outcome;
    const struct upstream_conf *conf;
    ngx_http_request_t *r;
    const ngx_http_upstream_t *upstream; /* upstream of `r` */
    uint64_t session;                    /* key in the TLS session cache: endpoint and `kind` */
    ngx_uint_t tries_left;               /* nginx's remaining tries, including this one */
    ngx_uint_t sent_count;               /* earlier tries that may have reached an application */
    ngx_table_elt_t *set_cookie;         /* the last Set-Cookie header added; or NULL */
    bool has_rules;                      /* the table had rules at this or an earlier try */
    bool has_connection_auth;            /* the request has NTLM or Negotiate credentials */
    struct ngx_http_hivemind_timeout timeout;
    bool is_stripped; /* the prefix of a route was removed, so the request keeps its target */
};

ngx_module_t ngx_http_hivemind_module;

static void *create_srv_conf(ngx_conf_t *cf)
{
    return ngx_pcalloc(cf->pool, sizeof(struct upstream_conf));
}

/* NULL: the upstream has no block. */
static struct upstream_conf *conf_of(const ngx_http_upstream_srv_conf_t *us)
{
    return us->srv_conf ? ngx_http_conf_upstream_srv_conf(us, ngx_http_hivemind_module) : NULL;
}

static bool is_connected(const struct request *request)
{
    return request->upstream->state->connect_time != (ngx_msec_t)-1;
}

/* Returns true if the request must not be sent again after the current try. */
static bool is_last_send(const struct request *request)
{
    return request->sent_count + 1 >= SENDS_MAX;
}

static void end_try(struct request *request, enum hm_try_outcome end)
{
    ngx_http_hivemind_count_attempt(&request->outcome, request->upstream, end);
    ngx_hivemind_end_try(&request->peer, end);
}

static bool may_wait(const struct ngx_hivemind_peer *peer)
{
    return hm_balance_should_wait(&ngx_hivemind_balance, &peer->target, &peer->tries,
                                  ngx_current_msec);
}

static ngx_log_t silent; /* discards uninteresting messages */

/* Makes a request wait for an endpoint. nginx sees a pending connection that eventually fails,
 * and then retries through `proxy_next_upstream`. A quarter of the worker's connections is kept
 * free. */
static bool begin_wait(ngx_peer_connection_t *pc, struct request *request)
{
    struct ngx_hivemind_peer *peer = &request->peer;
    static struct sockaddr placeholder_addr;
    if (!may_wait(peer) || !(request->upstream->conf->next_upstream & NGX_HTTP_UPSTREAM_FT_ERROR) ||
        ngx_cycle->free_connection_n < ngx_cycle->connection_n / 4 ||
        (pc->connection = ngx_get_connection(NO_SOCKET, pc->log)) == NULL) {
        return false;
    }
    if (ngx_hivemind_counts && !peer->tries.may_retest) { /* count only the request's first wait */
        (void)__atomic_fetch_add(&ngx_hivemind_counts->wait_count, 1, __ATOMIC_RELAXED);
    }
    pc->connection->shared = 1;        /* there is nothing to close */
    pc->connection->read->channel = 1; /* exempt from `worker_shutdown_timeout` */
    pc->cached = 0;
    pc->sockaddr = &placeholder_addr;
    request->tries_left = pc->tries;
    peer->awaits_endpoint = true;
    ngx_hivemind_begin_try(peer);
    return true;
}

/* Replaces the target, which must be the service of the virtual host, if a route of the virtual
 * host matches the request's path. */
static void follow_path_route(struct request *request)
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
    if (!route) {
        return;
    }
    if (peer->has_path_route) {
        peer->target.service = route->service;
        peer->target.site = NGX_HIVEMIND_ROUTED_SITE;
        peer->target.traits = hm_destination_of_route(site->traits).traits;
        peer->route_generation = site->generation;
    }
    const struct hm_bytes prefix = route->strip ? route->prefix : (struct hm_bytes){0};
    struct hm_bytes original = {request->r->unparsed_uri.data, request->r->unparsed_uri.len};
    bool changes_path =
        request->is_stripped || (peer->has_path_route && hm_path_has_extra_slash(original));
    if (changes_path && !ngx_http_hivemind_remove_prefix(request->r, prefix)) {
        peer->target.service = (struct hm_name){0}; /* the client gets status 502 */
    }
}

/* Wakes a waiting request if an endpoint may be available, or the wait has expired. */
static void wake_waiting_request(struct ngx_hivemind_peer *peer)
{
    ngx_connection_t *connection = peer->pc->connection;
    if (connection->write->timer_set) { /* the timer of `proxy_connect_timeout` */
        ngx_del_timer(connection->write);
    }
    struct hm_bytes host = {peer->value.data, peer->value.len};
    enum hm_status status = HM_OK;
    /* The site may have moved to another service. */
    struct request *request = (struct request *)peer;
    if (peer->conf->by_vhost && !request->is_stripped &&
        !ngx_http_hivemind_is_login_check(request->r)) {
        status = hm_balance_find_site(&ngx_hivemind_table, host, &peer->target);
        if (status == HM_OK) {
            follow_path_route(request);
        }
    }
    if (status != HM_BUSY &&
        hm_balance_should_wake(&ngx_hivemind_balance, &ngx_hivemind_table, &peer->target,
                               &peer->tries, ngx_current_msec)) {
        connection->log = &silent;
        ngx_post_event(connection->write, &ngx_posted_events);
    }
}

static void end_wait(ngx_peer_connection_t *pc, struct request *request)
{
    ngx_queue_remove(&request->peer.queue);
    request->peer.is_in_flight = request->peer.awaits_endpoint = false;
    pc->tries = request->tries_left;
    pc->start_time = ngx_current_msec; /* restart `proxy_next_upstream_timeout` */
}

/* Returns a hash that identifies the connections that this request may reuse. "keepalive" does
 * not distinguish HTTP/1 from HTTP/2 (gRPC). With TLS, the SNI name selects the site, and the
 * location's settings determine verification and the client certificate. A connection with NTLM or
 * Negotiate credentials belongs to one client connection. */
static uint64_t kind_of_connection(const struct request *request)
{
    ngx_http_request_t *r = request->r;
    uint64_t hash = (uintptr_t)r->upstream->create_request;
    if (request->has_connection_auth) {
        const ngx_connection_t *client = r->connection;
        hash = hm_hash(hash, (struct hm_bytes){client->addr_text.data, client->addr_text.len});
        hash = hm_hash(hash,
                       (struct hm_bytes){(const uint8_t *)&client->number, sizeof client->number});
    }
#if (NGX_HTTP_SSL || NGX_COMPAT)
    const ngx_http_upstream_t *u = r->upstream;
    if (u->ssl) {
#if nginx_version >= 1021000
        ngx_http_complex_value_t *values[] = {u->conf->ssl_name, u->conf->ssl_certificate};
#else /* the client certificate has no variables, and is part of the TLS context */
        ngx_http_complex_value_t *values[] = {u->conf->ssl_name};
#endif
        hash = hm_hash(hash ^ (uintptr_t)u->conf->ssl,
                       (struct hm_bytes){u->ssl_name.data, u->ssl_name.len});
        for (size_t i = 0; i < HM_COUNT(values); i++) {
            ngx_str_t value;
            if (values[i] && ngx_http_complex_value(r, values[i], &value) == NGX_OK) {
                hash = hm_hash(hash, (struct hm_bytes){value.data, value.len});
            }
        }
    }
#endif
    return hash;
}

/* Applies the settings of the target's service to the next try. They are read for each try, because
 * a waiting request learns them only when the service has an instance. Sets `is_sticky` and
 * `cookie` if sessions are sticky. Returns NGX_ERROR if memory is exhausted. */
static ngx_int_t apply_service_settings(struct request *request, bool *is_sticky,
                                        struct ngx_http_hivemind_cookie *cookie)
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
        peer->kind = kind_of_connection(request);
    }
    *is_sticky =
        ngx_http_hivemind_make_cookie(sticky, &peer->target.service, peer->has_path_route, cookie);
    peer->target.cookie_count =
        *is_sticky ? ngx_http_hivemind_read_cookies(r, request->conf->cookie_header, cookie,
                                                    peer->target.cookies, HM_BALANCE_COOKIES_MAX)
                   : 0;
    return NGX_OK;
}

/* Keeps a connection with NTLM or Negotiate credentials alive only while the handshake continues.
 * The client may be a proxy that sends the requests of several users over one connection. */
static void free_authenticated_peer(ngx_peer_connection_t *pc, void *data, ngx_uint_t state)
{
    ngx_http_upstream_t *upstream = (void *)((char *)pc - offsetof(ngx_http_upstream_t, peer));
    ngx_uint_t status = upstream->headers_in.status_n;
    if (status != NGX_HTTP_UNAUTHORIZED && status != PROXY_AUTHENTICATION_REQUIRED) {
        upstream->keepalive = 0;
    }
    conf_of(upstream->upstream)->outer_free_peer(pc, data, state);
}

static ngx_int_t get_peer(ngx_peer_connection_t *pc, void *data)
{
    struct request *request = data;
    struct ngx_hivemind_peer *peer = &request->peer;
    struct hm_table_endpoint endpoint;
    struct ngx_http_hivemind_cookie cookie;
    bool is_sticky = false;
    ngx_http_hivemind_restore_timeout(request->r, &request->timeout);
    if (apply_service_settings(request, &is_sticky, &cookie) != NGX_OK ||
        !ngx_http_hivemind_apply_timeout(request->r, &request->timeout)) {
        return NGX_ERROR;
    }
    enum hm_status status = ngx_hivemind_choose(peer, &endpoint);
    if (status != HM_OK) {
        if (begin_wait(pc, request)) {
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
    request->outcome.reason = ngx_http_hivemind_check_target(request->r, peer);
    if (request->outcome.reason != NGX_HIVEMIND_NO_REASON) {
        end_try(request, HM_BALANCE_UNTRIED);
        request->r->upstream->cacheable = 0; /* the 502 applies only to this client */
        pc->name = peer->group;
        return NGX_BUSY;
    }
    uint64_t value = is_sticky ? hm_endpoint_cookie(&endpoint) : 0;
    if (is_sticky &&
        !HM_FIND(peer->target.cookies, peer->target.cookie_count, sent, *sent == value)) {
        request->set_cookie = ngx_http_hivemind_write_cookie(request->r, &cookie, value);
    }
    /* "keepalive" installs its handler after init_peer, and saves the connection before free_peer.
     */
    if (request->has_connection_auth && pc->free != free_authenticated_peer) {
        conf_of(request->upstream->upstream)->outer_free_peer = pc->free;
        pc->free = free_authenticated_peer;
    }
    /* Do not log failed probes of down endpoints while requests are waiting. */
    bool should_log = !peer->tries.probing || !may_wait(peer);
    pc->log = should_log ? peer->pool->log : &silent;
    pc->log_error = should_log ? NGX_ERROR_ERR : NGX_ERROR_INFO;
    /* nginx passes on a status listed in `proxy_next_upstream`, such as 503, only on the last
     * try. Without another endpoint, it would otherwise become a 502. */
    request->tries_left = pc->tries;
    if (!peer->tries.has_untried || is_last_send(request)) {
        pc->tries = 1;
    }
    request->session = request->upstream->ssl ? peer->kind ^ hm_hash_addr(&endpoint.addr) : 0;
    pc->cached = 0;
    pc->connection = NULL;
    return NGX_OK;
}

/* Replaces get_peer for a looping request, to make it fail. */
static ngx_int_t get_no_peer(ngx_peer_connection_t *pc, void *data)
{
    struct request *request = data;
    request->outcome.reason = NGX_HIVEMIND_REQUEST_LOOP;
    pc->name = request->peer.group;
    return NGX_BUSY;
}

static void poll_active_request(struct ngx_hivemind_peer *peer)
{
    const struct request *request = (struct request *)peer;
    const ngx_http_upstream_t *upstream = request->upstream;
    if (peer->awaits_endpoint) {
        wake_waiting_request(peer);
        return;
    }
    ngx_msec_t timeout = request->conf->websocket_timeout;
    if (upstream->upgrade && upstream->header_sent && timeout &&
        upstream->conf->read_timeout != timeout) {
        ngx_http_hivemind_set_websocket_timeout(request->r, timeout);
    }
    if (upstream->state->header_time != (ngx_msec_t)-1) {
        ngx_http_hivemind_note_response(peer, upstream->state);
        if (peer->target.router.counts) {
            hm_balance_note_stream(&ngx_hivemind_balance, &peer->tries);
        }
    }
    peer->is_repeatable = request->tries_left > 1 && !is_last_send(request) &&
                          ngx_http_hivemind_is_safe_to_retry(request->r, upstream);
    peer->may_move = request->conf->closes_unresponsive && peer->is_repeatable;
    peer->seems_hung = peer->may_move && ngx_http_hivemind_seems_hung(peer);
    ngx_hivemind_check_attempt(peer, is_connected(request),
                               upstream->request_body_sent || upstream->header_sent);
}

/* ---- the end of a try ---- */

/* True if a kept-alive connection broke before any response byte: the server had closed it while
 * idle, which does not count as a failure. A timeout does. */
static bool is_stale(const ngx_peer_connection_t *pc, const struct request *request)
{
    const ngx_connection_t *connection = pc->connection;
    return pc->cached && connection && !connection->read->timedout &&
           !connection->write->timedout && request->upstream->state->bytes_received == 0;
}

static void free_peer(ngx_peer_connection_t *pc, void *data, ngx_uint_t state)
{
    struct request *request = data;
    struct ngx_hivemind_peer *peer = &request->peer;
    if (peer->awaits_endpoint) {
        end_wait(pc, request);
    }
    if (!peer->is_in_flight) {
        return;
    }
    ngx_http_hivemind_record_attempt(&request->outcome, request->upstream, state & NGX_PEER_FAILED);
    if (state && request->set_cookie) { /* the client will not get this endpoint's response */
        request->set_cookie->hash = 0;
    }
    bool unsent = pc->connection == NULL || !request->upstream->request_sent;
    if (state & NGX_PEER_FAILED) {
        /* nginx grants one more try if `cached` is set, and that try may use the same endpoint.
         * Only a stale connection justifies the extra try. */
        pc->cached = is_stale(pc, request);
        /* The other idle connections are probably stale too. An authentication handshake needs a
         * connection that its next request can find. */
        if (pc->cached && !request->has_connection_auth) {
            peer->needs_new_connection = true;
        }
        end_try(request, pc->cached ? HM_BALANCE_UNTRIED
                         : unsent   ? ngx_hivemind_classify_connect_failure(peer)
                                    : HM_BALANCE_FAILED);
    } else {
        /* The client hung up before the response. The endpoint has only failed if it did not accept
         * the connection in time. */
        bool is_late = !is_connected(request) && ngx_hivemind_is_late(peer);
        end_try(request, request->upstream->state->bytes_received ? HM_BALANCE_ANSWERED
                         : is_late                                ? HM_BALANCE_REFUSED
                                                                  : HM_BALANCE_UNTRIED);
    }
    if (!unsent && ++request->sent_count == SENDS_MAX) {
        pc->tries = 0;
        pc->cached = 0;
    } else if (state) { /* nginx wants another endpoint, and keeps the status if there is none */
        bool is_slow = pc->connection && pc->connection->read->timedout;
        bool more = hm_balance_has_more(&ngx_hivemind_balance, &ngx_hivemind_table, &peer->target,
                                        &peer->tries, ngx_current_msec);
        bool waits = !is_slow && may_wait(peer);
        /* A request that was already sent may have had side effects, so retry it at most once. */
        ngx_uint_t left = request->tries_left - 1,
                   again = unsent ? ngx_max(left, 1) : ngx_min(left, 1);
        pc->tries = more ? left : waits ? again : 0;
    }
}

#if (NGX_HTTP_SSL || NGX_COMPAT)

static ngx_int_t set_session(ngx_peer_connection_t *pc, void *data)
{
    const struct request *request = data;
    return ngx_http_hivemind_resume_session(pc->connection, request->session);
}

static void save_session(ngx_peer_connection_t *pc, void *data)
{
    const struct request *request = data;
    ngx_http_hivemind_save_session(pc->connection, request->session);
}

#endif

static bool read_location(const ngx_str_t *text, struct hm_router *router)
{
    u_char copy[64], *end = copy, *from = text->data;
    ngx_unescape_uri(&end, &from, ngx_min(text->len, sizeof copy - 1), 0);
    *end = 0;
    router->is_located = hm_location_read((char *)copy, &router->client);
    return router->is_located;
}

/* Evaluates the upstream's name into `value`, and sets `target`. Returns as
 * ngx_hivemind_set_target. */
static bool read_target(ngx_http_request_t *r, struct upstream_conf *upstream,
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
        (void)read_location(&client, &target->router);
    }
    return may_exist;
}

/* Evaluates tag= and hash=. The response for a tag from a variable is not cached, because the cache
 * would serve a preview to all clients. */
static ngx_int_t read_selection(ngx_http_request_t *r, struct upstream_conf *upstream,
                                struct hm_balance_target *target)
{
    ngx_str_t tag, hash;
    if (ngx_http_complex_value(r, &upstream->tag, &tag) != NGX_OK ||
        ngx_http_complex_value(r, &upstream->hash, &hash) != NGX_OK) {
        return NGX_ERROR;
    }
    if (tag.len && upstream->tag.lengths) {
        r->upstream->cacheable = 0;
    }
    ngx_hivemind_set_selection(tag, hash, target);
    return NGX_OK;
}

/* Disables caching if the cache key cannot distinguish sites. Without `proxy_cache_key`, the key
 * contains the name of the upstream, which all sites share. */
static void disable_ambiguous_caching(ngx_http_request_t *r, const struct upstream_conf *upstream)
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

static ngx_int_t init_peer(ngx_http_request_t *r, ngx_http_upstream_srv_conf_t *us)
{
    if (!ngx_http_hivemind_has_site_rules(r)) { /* `nginx -t` cannot evaluate a variable */
        ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                      "hivemind: a server with \"hivemind_site_rules off\" cannot use the upstream "
                      "\"%V\", which has \"hivemind\". Move the location to another server",
                      &us->host);
        return NGX_ERROR;
    }
    struct upstream_conf *upstream = ngx_http_conf_upstream_srv_conf(us, ngx_http_hivemind_module);
    struct request *request = ngx_pcalloc(r->pool, sizeof *request);
    if (request == NULL || !ngx_http_hivemind_begin_outcome(r, &request->outcome, &request->peer)) {
        return NGX_ERROR;
    }
    request->conf = upstream;
    request->r = r;
    request->upstream = r->upstream;
    struct ngx_hivemind_peer *peer = &request->peer;
    peer->conf = &upstream->common;
    peer->pc = &r->upstream->peer;
    peer->pool = r->pool;
    peer->group = &us->host;
    peer->watch = poll_active_request;

    bool may_exist = read_target(r, upstream, &peer->target, &peer->value);
    bool is_login_check = ngx_http_hivemind_is_login_check(r);
    if (is_login_check) {
        ngx_http_hivemind_route_login_check(r, &peer->target);
        request->outcome.has_verdict = ngx_http_hivemind_has_verdict;
        peer->has_path_route = may_exist = true;
    } else if (may_exist && upstream->common.by_vhost && hm_table_has_rules(&ngx_hivemind_table)) {
        follow_path_route(request);
    }
    /* Otherwise `error_page ... =` would turn a failed `auth_request` into status 200. */
    if (r != r->main && r->header_only && !r->background) {
        r->error_page = 1;
    }

    /* A client must not select the instance that checks its login. */
    if ((upstream->common.tag.data || upstream->common.hash.data) && !is_login_check &&
        read_selection(r, upstream, &peer->target) != NGX_OK) {
        return NGX_ERROR;
    }
    request->outcome.is_preview = peer->target.tag && upstream->tag.lengths;
    disable_ambiguous_caching(r, upstream);
    u_char *line_end = ngx_http_hivemind_find_request_line_end(r->upstream);
    request->has_connection_auth = ngx_http_hivemind_has_connection_auth(r, line_end);
    peer->kind = kind_of_connection(request);
    ngx_int_t loop =
        may_exist ? ngx_http_hivemind_mark(r, &peer->target.service, line_end) : NGX_OK;
    if (loop == NGX_ERROR) {
        return NGX_ERROR;
    }
    r->upstream->peer.data = request;
#ifdef angie_version
    r->upstream->peer.ctx = r; /* Angie's `keepalive` needs the request here */
#endif
    r->upstream->peer.get = loop == NGX_DECLINED ? get_no_peer : get_peer;
    r->upstream->peer.free = free_peer;
    r->upstream->peer.tries = HM_BALANCE_TRIES; /* get_peer and free_peer lower it */
#if (NGX_HTTP_SSL || NGX_COMPAT)
    r->upstream->peer.set_session = set_session;
    r->upstream->peer.save_session = save_session;
#endif
    return NGX_OK;
}

/* Initialises the upstream. Its only server, which is down, is left to round robin: `zone` copies
 * it, and other modules may read it. */
static ngx_int_t init_upstream(ngx_conf_t *cf, ngx_http_upstream_srv_conf_t *us)
{
    if (us->servers->nelts != 1) {
        ngx_log_error(NGX_LOG_EMERG, cf->log, 0,
                      "upstream \"%V\" gets its servers from the cluster: \"server\" cannot be "
                      "combined with \"hivemind\" in %s:%ui",
                      &us->host, us->file_name, us->line);
        return NGX_ERROR;
    }
#ifdef angie_version
    if (us->shm_zone) { /* Angie would treat each peer as a round-robin peer */
        ngx_log_error(NGX_LOG_EMERG, cf->log, 0,
                      "upstream \"%V\": on Angie, \"zone\" cannot be combined with \"hivemind\" "
                      "and is not needed; remove it in %s:%ui",
                      &us->host, us->file_name, us->line);
        return NGX_ERROR;
    }
#endif
    if (ngx_http_upstream_init_round_robin(cf, us) != NGX_OK) {
        return NGX_ERROR;
    }
    us->peer.init = init_peer;
    struct upstream_conf *upstream = ngx_http_conf_upstream_srv_conf(us, ngx_http_hivemind_module);
    upstream->balances = true;
    return NGX_OK;
}

/* Returns true if the upstream uses nginx's "sticky" directive (1.29.6 and later). That module
 * needs server ids from the balancing method, which is the first field of its configuration. */
static bool is_sticky(ngx_conf_t *cf, const ngx_http_upstream_srv_conf_t *us)
{
    for (ngx_module_t **module = cf->cycle->modules; *module; module++) {
        if (ngx_strcmp((*module)->name, "ngx_http_upstream_sticky_module") == 0) {
            void *const *conf = us->srv_conf[(*module)->ctx_index];
            return conf && *conf;
        }
    }
    return false;
}

/* Returns true if two upstreams would overwrite each other's cookie. Virtual host upstreams do
 * not, because cookies are per site, nor do upstreams for the same service. nginx compares names
 * case-insensitively. */
static bool share_cookie(const struct upstream_conf *a, const struct upstream_conf *b)
{
    bool has_same_name = a && b && a->cookie_name.size &&
                         a->cookie_name.size == b->cookie_name.size &&
                         ngx_strncasecmp((u_char *)a->cookie_name.data,
                                         (u_char *)b->cookie_name.data, a->cookie_name.size) == 0;
    return has_same_name &&
           (a->common.by_vhost != b->common.by_vhost ||
            (!a->common.by_vhost && ngx_strcasecmp(a->common.name.data, b->common.name.data) != 0));
}

/* Rejects a balancing method after "hivemind". It would replace ours with only a warning, and
 * would see only the placeholder server. Also rejects "sticky", which would have no effect. */
static ngx_int_t check_upstreams(ngx_conf_t *cf)
{
    ngx_http_upstream_main_conf_t *main =
        ngx_http_conf_get_module_main_conf(cf, ngx_http_upstream_module);
    ngx_http_upstream_srv_conf_t **all = main->upstreams.elts;
    for (ngx_uint_t i = 0; i < main->upstreams.nelts; i++) {
        const struct upstream_conf *upstream = conf_of(all[i]);
        if (upstream && upstream->value.value.data &&
            (!upstream->balances || is_sticky(cf, all[i]))) {
            ngx_log_error(
                NGX_LOG_EMERG, cf->log, 0,
                "upstream \"%V\" is load balanced by \"hivemind\": remove the other "
                "method (least_conn, ip_hash, hash, random, sticky); for sticky "
                "sessions or hashing, add sticky=COOKIE or hash=KEY to \"hivemind\" in %s:%ui",
                &all[i]->host, all[i]->file_name, all[i]->line);
            return NGX_ERROR;
        }
        for (ngx_uint_t before = 0; before < i; before++) {
            if (share_cookie(conf_of(all[before]), upstream)) {
                ngx_log_error(NGX_LOG_EMERG, cf->log, 0,
                              "upstreams \"%V\" and \"%V\" would overwrite each other's cookie: "
                              "change the name in \"%s\" in %s:%ui",
                              &all[before]->host, &all[i]->host, upstream->sticky.data,
                              all[i]->file_name, all[i]->line);
                return NGX_ERROR;
            }
        }
    }
    return NGX_OK;
}

static bool set_sticky(struct upstream_conf *upstream, ngx_str_t argument)
{
    struct hm_bytes setting = {argument.data, argument.len};
    struct hm_sticky_cookie cookie;
    if (setting.size > HM_TAG_BYTES_MAX || hm_sticky_cookie_parse(setting, &cookie)) {
        return false;
    }
    upstream->sticky = setting;
    upstream->cookie_name = cookie.name;
    return true;
}

/* Parses a parameter that turns the router on. */
static bool set_router(ngx_conf_t *cf, struct upstream_conf *upstream, ngx_str_t argument)
{
    static const char *const factors[] = {"delay=%lf%c", "response=%lf%c", "distance=%lf%c",
                                          "errors=%lf%c"};
    struct hm_router *router = &upstream->router;
    const char *text = (char *)argument.data;
    upstream->is_routed = true;
    for (size_t i = 0; i < HM_SCORE_INPUTS; i++) {
        char rest;
        if (sscanf(text, factors[i], &router->factors[i], &rest) == 1) {
            return router->factors[i] >= 0 && router->factors[i] < 1e9;
        }
    }
    if (ngx_strncmp(text, "dataset=", 8) == 0) {
        router->dataset = text + 8;
        return hm_conf_name_fits(HM_CONF_LABEL, router->dataset);
    }
    ngx_str_t value = {argument.len - 7, argument.data + 7};
    ngx_http_compile_complex_value_t compile = {
        .cf = cf, .value = &value, .complex_value = &upstream->client};
    return ngx_strncmp(text, "client=", 7) == 0 &&
           (ngx_strchr(text, '$') || read_location(&value, router)) &&
           ngx_http_compile_complex_value(&compile) == NGX_OK;
}

/* An absent parameter leaves `out` zeroed, which evaluates to an empty value. */
static bool compile_value(ngx_conf_t *cf, ngx_str_t *text, ngx_http_complex_value_t *out)
{
    ngx_http_compile_complex_value_t compile = {.cf = cf, .value = text, .complex_value = out};
    return text->data == NULL || ngx_http_compile_complex_value(&compile) == NGX_OK;
}

static char *set_upstream(ngx_conf_t *cf, ngx_command_t *command, void *data)
{
    struct upstream_conf *upstream = data;
    ngx_http_upstream_srv_conf_t *us =
        ngx_http_conf_get_module_srv_conf(cf, ngx_http_upstream_module);
    char *result = ngx_hivemind_set_upstream(cf, &upstream->common, us->peer.init_upstream);
    if (result != NGX_CONF_OK) {
        return result;
    }
    upstream->router = (struct hm_router){.dataset = "", .factors = HM_ROUTER_FACTORS};
    upstream->cookie_header =
        ngx_http_get_variable_index(cf, &(ngx_str_t)ngx_string("http_cookie"));
    if (upstream->cookie_header == NGX_ERROR) {
        return NGX_CONF_ERROR;
    }
    for (ngx_uint_t i = 2; i < cf->args->nelts; i++) {
        ngx_str_t *parameter = (ngx_str_t *)cf->args->elts + i;
        if (ngx_strcmp(parameter->data, "close=unresponsive") == 0) {
            upstream->closes_unresponsive = true;
            continue;
        }
        if (!ngx_hivemind_set_parameter(&upstream->common, *parameter) &&
            !ngx_hivemind_read_time(*parameter,
                                    "websocket_timeout=", &upstream->websocket_timeout) &&
            !set_sticky(upstream, *parameter) && !set_router(cf, upstream, *parameter)) {
            ngx_conf_log_error(
                NGX_LOG_EMERG, cf, 0,
                "\"hivemind\" in an upstream accepts the parameters tag=TAG (at most 63 bytes), "
                "hash=$VARIABLE, wait=TIME, "
                "max_fails=NUMBER, fail_timeout=TIME, close=failing, close=unresponsive, "
                "sticky=COOKIE, "
                "websocket_timeout=TIME, dataset=NAME, client=LATITUDE,LONGITUDE, delay=NUMBER, "
                "response=NUMBER, distance=NUMBER and errors=NUMBER, not \"%V\"",
                parameter);
            return NGX_CONF_ERROR;
        }
    }
    ngx_http_upstream_server_t *server = ngx_array_push(us->servers);
    if (!compile_value(cf, &upstream->common.name, &upstream->value) ||
        !compile_value(cf, &upstream->common.tag, &upstream->tag) ||
        !compile_value(cf, &upstream->common.hash, &upstream->hash) || server == NULL) {
        return NGX_CONF_ERROR;
    }
    *server = (ngx_http_upstream_server_t){.name = ngx_hivemind_placeholder_addr.name,
                                           .addrs = &ngx_hivemind_placeholder_addr,
                                           .naddrs = 1,
                                           .weight = 1,
                                           .down = 1};
    us->peer.init_upstream = init_upstream;
    us->flags = NGX_HTTP_UPSTREAM_CREATE;
    return NGX_CONF_OK;
}

/* Appends the scores of each routed upstream, for the location in `?client=` or else the
 * requester's. Returns false if the location is invalid. */
static bool add_scores(ngx_http_request_t *r, struct hm_buf *text)
{
    struct hm_balance *balance = &ngx_hivemind_balance;
    const ngx_http_upstream_main_conf_t *main =
        ngx_http_get_module_main_conf(r, ngx_http_upstream_module);
    const char *before = ",\"upstreams\":[";
    for (ngx_uint_t i = 0; i < main->upstreams.nelts; i++) {
        const ngx_http_upstream_srv_conf_t *us =
            ((ngx_http_upstream_srv_conf_t **)main->upstreams.elts)[i];
        struct upstream_conf *upstream = conf_of(us);
        struct hm_balance_target target;
        ngx_str_t value;
        if (upstream == NULL || !upstream->is_routed) {
            continue;
        }
        /* Without a service, the list of instances stays empty. */
        (void)read_target(r, upstream, &target, &value);
        if (ngx_http_arg(r, (u_char *)"client", 6, &value) == NGX_OK &&
            !read_location(&value, &target.router)) {
            return false;
        }
        balance->score_count = 0;
        (void)!hm_balance_has_more(balance, &ngx_hivemind_table, &target,
                                   &(struct hm_balance_tries){0}, ngx_current_msec);
        /* Reopen the JSON text: after the table, or within the list of upstreams. */
        text->size -= *before == ',' && before[1] ? 2 : 3;
        hm_buf_printf(text, "%s{\"name\":\"%.*s\",\"instances\":[", before, (int)us->host.len,
                      us->host.data);
        hm_scores_json(balance->scores, balance->score_count, text);
        hm_buf_append_text(text, "]}]}\n");
        before = ",";
    }
    return true;
}

static ngx_int_t status_handler(ngx_http_request_t *r)
{
    return ngx_http_hivemind_send_status(r, add_scores);
}

/* Makes the function in the directive's field `post` the handler of the location. */
static char *set_handler(ngx_conf_t *cf, ngx_command_t *command, void *data)
{
    ngx_http_core_loc_conf_t *location =
        ngx_http_conf_get_module_loc_conf(cf, ngx_http_core_module);
    location->handler = command->post;
    ngx_hivemind_need_block(cf);
    return NGX_CONF_OK;
}

static ngx_http_output_header_filter_pt next_header_filter;

/* Applies only the headers of the site to the responses of other upstreams. */
static ngx_int_t filter_response_headers(ngx_http_request_t *r)
{
    const struct upstream_conf *upstream =
        r->upstream && r->upstream->upstream ? conf_of(r->upstream->upstream) : NULL;
    if (upstream && upstream->balances) {
        ngx_http_hivemind_adapt_response(r);
    }
    if (ngx_http_get_module_ctx(r, ngx_http_hivemind_module) == NULL &&
        !ngx_http_hivemind_apply_site_headers(r)) {
        return NGX_ERROR;
    }
    return next_header_filter(r);
}

static ngx_int_t finish_configuration(ngx_conf_t *cf)
{
    next_header_filter = ngx_http_top_header_filter;
    ngx_http_top_header_filter = filter_response_headers;
    ngx_http_hivemind_add_login_filters();
    if (ngx_http_hivemind_create_backend_tls(cf) != NGX_OK) {
        return NGX_ERROR;
    }
    return ngx_http_hivemind_add_sites(cf) == NGX_OK ? check_upstreams(cf) : NGX_ERROR;
}

static ngx_command_t commands[] = {
    {ngx_string("hivemind"), NGX_HTTP_UPS_CONF | NGX_CONF_1MORE, set_upstream,
     NGX_HTTP_SRV_CONF_OFFSET, 0, NULL},
    {ngx_string("hivemind_status"), NGX_HTTP_LOC_CONF | NGX_CONF_NOARGS, set_handler,
     NGX_HTTP_LOC_CONF_OFFSET, 0, status_handler},
    {ngx_string("hivemind_ready"), NGX_HTTP_LOC_CONF | NGX_CONF_NOARGS, set_handler,
     NGX_HTTP_LOC_CONF_OFFSET, 0, ngx_http_hivemind_send_readiness},
    {ngx_string("hivemind_implicit_default"), NGX_HTTP_SRV_CONF | NGX_CONF_FLAG,
     ngx_conf_set_flag_slot, NGX_HTTP_LOC_CONF_OFFSET,
     offsetof(struct ngx_http_hivemind_location, implicit_default), NULL},
    {ngx_string("hivemind_site_rules"), NGX_HTTP_SRV_CONF | NGX_CONF_FLAG, ngx_conf_set_flag_slot,
     NGX_HTTP_LOC_CONF_OFFSET, offsetof(struct ngx_http_hivemind_location, site_rules), NULL},
    ngx_null_command,
};

static ngx_http_module_t context = {
    .preconfiguration = ngx_http_hivemind_add_variables,
    .postconfiguration = finish_configuration,
    .create_srv_conf = create_srv_conf,
    .create_loc_conf = ngx_http_hivemind_create_location,
    .merge_loc_conf = ngx_http_hivemind_merge_location,
};

ngx_module_t ngx_http_hivemind_module = {
    NGX_MODULE_V1,
    &context,
    commands,
    NGX_HTTP_MODULE,
    NULL,
    NULL,
    ngx_hivemind_init_worker,
    NULL,
    NULL,
    NULL,
    NULL,
    NGX_MODULE_V1_PADDING,
};
