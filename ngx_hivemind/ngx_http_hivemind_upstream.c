/* The HTTP module: upstreams whose servers are the endpoints of a service. */
#include "core/base/hash.h"
#include "core/base/socket_address.h"
#include "core/conf/value.h"
#include "ngx_hivemind/balance_load.h"
#include "ngx_hivemind/ngx_hivemind.h"
#include "ngx_hivemind/ngx_http_hivemind_request_loops.h"
#include "ngx_hivemind/ngx_http_hivemind_sites.h"
#include "ngx_hivemind/ngx_http_hivemind_status.h"
#include "ngx_hivemind/ngx_http_hivemind_sticky.h"
#include "ngx_hivemind/table_json.h"

#include <ngx_http.h>

#include <netinet/tcp.h>

/* A connection that takes longer marks its endpoint as late: other requests avoid it. One lost
 * packet stays below this, since TCP sends it again after a second. */
#define LATE_MS 1500

/* How often a worker looks after the requests that have been under way for longer than this. */
#define WATCH_MS 500
/* .. or, while requests wait for an endpoint, whether they can go on. */
#define WAKE_MS 50
/* No descriptor: what asks for its state gets an error. */
#define NO_SOCKET INT_MAX
/* An endpoint is silent after so many attempts of TCP without an answer: to send the same data
 * again (after 0.2, 0.6, 1.4 and 3 s), or to hear whether the other side lives (one a second). */
#define SILENT_RETRANSMITS 4
#define SILENT_PROBES      3

#if (NGX_HTTP_SSL)

/* TLS session cache: the last session per endpoint and upstream. */
#define SESSIONS 1024
struct session {
    uint64_t key;
    ngx_ssl_session_t *session;
};

#endif

struct http_conf {
    struct hm_balance *balance; /* of this worker */
#if (NGX_HTTP_SSL)
    struct session sessions[SESSIONS];
#endif
    ngx_queue_t under_way; /* of struct peer, by the time of their start */
    ngx_event_t watch;
    ngx_connection_t nobody; /* of `watch`, as nginx expects one behind every event */
};

/* upstream { hivemind service=VALUE; } or vhost=VALUE */
struct upstream_conf {
    ngx_http_complex_value_t value;
    bool by_vhost;
    bool balances; /* false after the configuration was read: another method has replaced this
                      one */
    ngx_uint_t max_fails;
    ngx_msec_t fail_timeout;
    ngx_msec_t wait;
    bool is_routed; /* by `router` */
    struct hm_router router;
    ngx_http_complex_value_t client; /* the location, if it has variables */
    struct ngx_http_hivemind_sticky sticky;
};

/* State of one request: the endpoint is chosen anew from the table at every try. */
struct peer {
    struct http_conf *http;
    const struct hm_table *table;
    struct hm_balance_target target;
    const struct upstream_conf *conf;
    ngx_str_t value;  /* says what the request is for */
    uint64_t kind;    /* of the connections that may carry it, among those to the same endpoint */
    uint64_t session; /* key in the TLS session cache: endpoint and `kind` */
    struct hm_balance_tries tries;
    ngx_uint_t tries_left; /* for nginx, with the current one */
    bool under_way;
    bool waits;          /* for an endpoint */
    ngx_queue_t queue;   /* in `under_way` of `http` */
    ngx_msec_t since;    /* when it was sent to the current endpoint */
    bool removed;        /* the current endpoint, says the table .. */
    uint64_t generation; /* .. at this change */
    bool questioned;     /* TCP asks whether the other side lives */
    ngx_pool_t *pool;
    ngx_http_request_t *request;
    const ngx_http_upstream_t *upstream; /* of the request */
    ngx_str_t *group;                    /* the name of the upstream { } block */
    ngx_table_elt_t *set_cookie; /* the last one that the answer got; or NULL */
};

ngx_module_t ngx_http_hivemind_module;

static void *create_main_conf(ngx_conf_t *cf)
{
    struct http_conf *http = ngx_pcalloc(cf->pool, sizeof *http);
    if (http) { /* allocated here, because nginx does not start a worker again whose init_process
                   failed */
        http->balance = ngx_palloc(cf->pool, sizeof *http->balance);
    }
    return http && http->balance ? http : NULL;
}

static void *create_srv_conf(ngx_conf_t *cf)
{
    return ngx_pcalloc(cf->pool, sizeof(struct upstream_conf));
}

/* Sets the address and name of the connection, in memory of the request's pool, because nginx keeps
 * both. "keepalive" finds a connection by the bytes of its address, so those that the kernel
 * ignores tell TLS connections apart. */
static ngx_int_t show_endpoint(ngx_peer_connection_t *pc, struct peer *peer,
                               const struct hm_addr *addr)
{
    struct sockaddr_storage *storage = ngx_palloc(peer->pool, sizeof *storage);
    ngx_str_t *name = ngx_palloc(peer->pool, sizeof *name);
    char *text = ngx_pnalloc(peer->pool, HM_ADDR_TEXT_BYTES);
    if (storage == NULL || name == NULL || text == NULL) {
        return NGX_ERROR;
    }
    pc->socklen = hm_socket_address(addr, 0, storage);
    if (addr->family == 4) {
        ngx_memcpy(((struct sockaddr_in *)storage)->sin_zero, &peer->kind, sizeof peer->kind);
    } else {
        ((struct sockaddr_in6 *)storage)->sin6_flowinfo = (uint32_t)peer->kind;
    }
    pc->sockaddr = (struct sockaddr *)storage;
    name->data = (u_char *)hm_addr_format(addr, text);
    name->len = ngx_strlen(text);
    pc->name = name;
    return NGX_OK;
}

/* How long the request has waited for its connection; 0 when it is connected. */
static ngx_msec_t waited_ms(const struct peer *peer)
{
    bool connected = peer->upstream->state->connect_time != (ngx_msec_t)-1;
    return connected ? 0 : ngx_current_msec - peer->since;
}

/* Counts a try for the metrics, if the endpoint answered or failed. */
static void count_try(const struct peer *peer, enum hm_balance_end end)
{
    bool answered = end == HM_BALANCE_ANSWERED;
    if (ngx_hivemind_counts && peer->tries.count && end != HM_BALANCE_UNTRIED) {
        ngx_msec_t took = ngx_current_msec - peer->since;
        struct hm_endpoint_count *place = hm_endpoint_counts_find(
            ngx_hivemind_counts, &peer->target.service, hm_hash_name_nocase(&peer->target.service),
            &peer->tries.tried[peer->tries.count - 1], ngx_current_msec);
        hm_endpoint_counts_add(ngx_hivemind_counts, place, ngx_current_msec, took,
                               ngx_min(peer->upstream->state->header_time, took),
                               !answered || peer->upstream->state->status >= 500);
    }
}

static void end_try(struct peer *peer, enum hm_balance_end end)
{
    count_try(peer, end);
    ngx_queue_remove(&peer->queue);
    peer->under_way = false;
    hm_balance_ended(peer->http->balance, &peer->target, &peer->tries, end, ngx_current_msec);
}

static void begin_try(struct peer *peer)
{
    struct http_conf *http = peer->http;
    ngx_queue_insert_tail(&http->under_way, &peer->queue);
    peer->under_way = true;
    peer->since = ngx_current_msec;
    peer->generation = 0;
    peer->questioned = false;
    if (http->watch.timer_set && http->watch.cancelable && peer->waits) {
        ngx_del_timer(&http->watch); /* nginx ignores a change below 0.3 s */
    }
    if (!http->watch.timer_set) {
        http->watch.cancelable = !peer->waits;
        ngx_add_timer(&http->watch, peer->waits ? WAKE_MS : WATCH_MS);
    }
}

/* Logs why a request has no endpoint, if not because all are believed dead. */
static void log_nowhere(const struct peer *peer, enum hm_status status, ngx_log_t *log)
{
    const struct hm_name *service = &peer->target.service;
    const char *kind = peer->conf->by_vhost ? "virtual host" : "service";
    bool is_known = hm_table_facts(&ngx_hivemind_table).current;
    if (status == HM_BUSY) {
        ngx_log_error(NGX_LOG_CRIT, log, 0,
                      "hivemind: the routing table cannot be read (%s \"%V\")", kind, &peer->value);
    } else if (status == HM_NOT_FOUND) {
        ngx_log_error(NGX_LOG_ERR, log, 0, "hivemind: %s%s%s has no endpoint (%s \"%V\")%s",
                      service->size ? "service \"" : "the cluster", service->text,
                      service->size ? "\"" : "", kind, &peer->value,
                      is_known ? "" : " when this nginx last heard from the cluster");
    }
}

static ngx_log_t silent; /* for what nobody has to know */

/* Has a request wait for an endpoint. For nginx it connects to one that refuses it in the end: by
 * `proxy_next_upstream` it comes back then. A quarter of the worker's connections stays free. */
static bool begin_wait(ngx_peer_connection_t *pc, struct peer *peer)
{
    static struct sockaddr nobody;
    if (!hm_balance_waits(peer->http->balance, &peer->target, &peer->tries, ngx_current_msec) ||
        !(peer->upstream->conf->next_upstream & NGX_HTTP_UPSTREAM_FT_ERROR) ||
        ngx_cycle->free_connection_n < ngx_cycle->connection_n / 4 ||
        (pc->connection = ngx_get_connection(NO_SOCKET, pc->log)) == NULL) {
        return false;
    }
    if (ngx_hivemind_counts && !peer->tries.tests) { /* for the first time */
        (void)__atomic_fetch_add(&ngx_hivemind_counts->waits, 1, __ATOMIC_RELAXED);
    }
    pc->connection->shared = 1;        /* there is nothing to close */
    pc->connection->read->channel = 1; /* for `worker_shutdown_timeout` it is no connection */
    pc->cached = 0;
    pc->sockaddr = &nobody;
    peer->tries_left = pc->tries;
    peer->waits = true;
    begin_try(peer);
    return true;
}

/* Has a request that waits choose again if there may be an endpoint, or the time is over. */
static void look_for_endpoint(struct peer *peer)
{
    ngx_connection_t *connection = peer->upstream->peer.connection;
    if (connection->write->timer_set) { /* of `proxy_connect_timeout` */
        ngx_del_timer(connection->write);
    }
    struct hm_bytes host = {peer->value.data, peer->value.len};
    enum hm_status status = HM_OK;
    if (peer->conf->by_vhost) { /* the site may have gone to another service */
        status = hm_balance_find_vhost(peer->table, HM_ROUTE_VHOST, host, &peer->target.service,
                                       &peer->target.site);
    }
    if (status != HM_BUSY && hm_balance_wakes(peer->http->balance, peer->table, &peer->target,
                                              &peer->tries, ngx_current_msec)) {
        connection->log = &silent;
        ngx_post_event(connection->write, &ngx_posted_events);
    }
}

static void end_wait(ngx_peer_connection_t *pc, struct peer *peer)
{
    ngx_queue_remove(&peer->queue);
    peer->under_way = peer->waits = false;
    pc->tries = peer->tries_left;
    pc->start_time = ngx_current_msec; /* of `proxy_next_upstream_timeout` */
}

static ngx_int_t get_peer(ngx_peer_connection_t *pc, void *data)
{
    struct peer *peer = data;
    struct hm_table_endpoint endpoint;
    enum hm_status status = hm_balance_choose(peer->http->balance, peer->table, &peer->target,
                                              &peer->tries, ngx_current_msec, &endpoint);
    if (status != HM_OK) {
        pc->name = peer->group; /* the value of $upstream_addr then, as with nginx's own methods */
        if (begin_wait(pc, peer)) {
            return NGX_AGAIN;
        }
        if (peer->tries.count == 0) {
            log_nowhere(peer, status, pc->log);
        }
        return NGX_BUSY;
    }
    begin_try(peer);
    if (!ngx_http_hivemind_may_reach(peer->request, &peer->target, peer->value)) {
        end_try(peer, HM_BALANCE_UNTRIED);
        pc->name = peer->group;
        return NGX_BUSY;
    }
    if (show_endpoint(pc, peer, &endpoint.addr) != NGX_OK) {
        end_try(peer, HM_BALANCE_UNTRIED);
        return NGX_ERROR;
    }
    uint64_t cookie = peer->conf->sticky.name ? hm_balance_cookie(&endpoint) : 0;
    if (cookie != peer->target.cookie) {
        peer->set_cookie =
            ngx_http_hivemind_write_cookie(peer->request, &peer->conf->sticky, cookie);
    }
    /* While requests wait, one that finds an endpoint still dead is no news. */
    bool is_news = !peer->tries.probing || !hm_balance_waits(peer->http->balance, &peer->target,
                                                             &peer->tries, ngx_current_msec);
    pc->log = is_news ? peer->pool->log : &silent;
    pc->log_error = is_news ? NGX_ERROR_ERR : NGX_ERROR_INFO;
    /* nginx hands on an answer that `proxy_next_upstream` names, such as 503, only in the last try.
     * Otherwise it would be replaced by a 502, for want of another endpoint. */
    peer->tries_left = pc->tries;
    pc->tries = peer->tries.others ? pc->tries : 1;
    peer->session = peer->kind ^ hm_hash_addr(&endpoint.addr);
    pc->cached = 0;
    pc->connection = NULL;
    return NGX_OK;
}

/* In place of get_peer: ends a request that came back. */
static ngx_int_t get_nobody(ngx_peer_connection_t *pc, void *data)
{
    const struct peer *peer = data;
    pc->name = peer->group;
    return NGX_BUSY;
}

/* ---- requests under way ---- */

/* True if the other side confirms nothing any more. An instance that works for long on a request,
 * or reads a large one slowly, still does. */
static bool is_silent(struct peer *peer, ngx_connection_t *connection)
{
    struct tcp_info info;
    socklen_t size = sizeof info;
    const int on = 1, second = 1;
    if (!peer->questioned) {
        peer->questioned = true;
        (void)setsockopt(connection->fd, IPPROTO_TCP, TCP_KEEPIDLE, &second, sizeof second);
        (void)setsockopt(connection->fd, IPPROTO_TCP, TCP_KEEPINTVL, &second, sizeof second);
        (void)setsockopt(connection->fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
        connection->requests = NGX_MAX_INT32_VALUE; /* so "keepalive" does not keep it */
    }
    return getsockopt(connection->fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
           (info.tcpi_retransmits >= SILENT_RETRANSMITS || info.tcpi_probes >= SILENT_PROBES);
}

/* Ends a request as by nginx's own time-out if its endpoint was removed and the machine is silent;
 * `proxy_next_upstream` then decides whether another endpoint gets it. A suspicion ends none. */
static void look_after(struct peer *peer, const struct hm_table_facts *table)
{
    const ngx_http_upstream_t *upstream = peer->upstream;
    ngx_connection_t *connection = upstream->peer.connection;
    bool late = waited_ms(peer) >= LATE_MS;
    if (late && !peer->tries.late) {
        hm_balance_late(peer->http->balance, &peer->target, &peer->tries, ngx_current_msec);
    }
    if (peer->target.router.counts && upstream->state->header_time != (ngx_msec_t)-1) {
        hm_balance_streams(peer->http->balance, &peer->tries);
    }
    if (peer->generation != table->generation) {
        peer->generation = table->generation;
        peer->removed = hm_balance_is_removed(peer->table, &peer->target,
                                              &peer->tries.tried[peer->tries.count - 1]);
    }
    if (connection && table->current && peer->removed && (late || is_silent(peer, connection))) {
        bool sent = upstream->request_body_sent || upstream->header_sent;
        ngx_add_timer(sent ? connection->read : connection->write, 0);
    }
}

static void watch_requests(ngx_event_t *event)
{
    struct http_conf *http = ((ngx_connection_t *)event->data)->data;
    const struct hm_table_facts table = hm_table_facts(&ngx_hivemind_table);
    ngx_queue_t *end = ngx_queue_sentinel(&http->under_way);
    event->cancelable = 1; /* a worker that nginx replaces ends without it, unless requests wait */
    for (ngx_queue_t *at = ngx_queue_head(&http->under_way); at != end; at = ngx_queue_next(at)) {
        struct peer *peer = ngx_queue_data(at, struct peer, queue);
        if (peer->waits) {
            event->cancelable = 0;
            look_for_endpoint(peer);
        } else if (ngx_current_msec - peer->since >= WATCH_MS) {
            look_after(peer, &table);
        }
    }
    if (!ngx_queue_empty(&http->under_way)) {
        ngx_add_timer(event, event->cancelable ? WATCH_MS : WAKE_MS);
    }
}

/* ---- the end of a try ---- */

/* True if a kept-alive connection broke before any response byte: the server had closed it while
 * idle, which does not count as a failure. A timeout does. */
static bool is_stale(const ngx_peer_connection_t *pc, const struct peer *peer)
{
    const ngx_connection_t *connection = pc->connection;
    return pc->cached && connection && !connection->read->timedout &&
           !connection->write->timedout && peer->upstream->state->bytes_received == 0;
}

static void free_peer(ngx_peer_connection_t *pc, void *data, ngx_uint_t state)
{
    struct peer *peer = data;
    if (peer->waits) {
        end_wait(pc, peer);
    }
    if (!peer->under_way) {
        return;
    }
    if (state && peer->set_cookie) { /* the visitor gets no answer of this endpoint */
        peer->set_cookie->hash = 0;
    }
    bool unsent = pc->connection == NULL || !peer->upstream->request_sent;
    if (state & NGX_PEER_FAILED) {
        /* After a stale connection nginx grants one more try, which may use the same endpoint. */
        end_try(peer, is_stale(pc, peer) ? HM_BALANCE_UNTRIED
                      : unsent           ? HM_BALANCE_REFUSED
                                         : HM_BALANCE_FAILED);
    } else {
        /* The client hung up before the response. The endpoint has only failed if it did not accept
         * the connection in time. */
        end_try(peer, peer->upstream->state->bytes_received ? HM_BALANCE_ANSWERED
                      : waited_ms(peer) >= LATE_MS          ? HM_BALANCE_REFUSED
                                                            : HM_BALANCE_UNTRIED);
    }
    if (state) { /* nginx asks for another endpoint, and keeps the answer's code if there is none */
        struct hm_balance *balance = peer->http->balance;
        bool is_slow = pc->connection && pc->connection->read->timedout;
        bool more = hm_balance_has_more(balance, peer->table, &peer->target, &peer->tries,
                                        ngx_current_msec);
        bool waits =
            !is_slow && hm_balance_waits(balance, &peer->target, &peer->tries, ngx_current_msec);
        /* Where it may have done harm a request comes back once. */
        ngx_uint_t left = peer->tries_left - 1,
                   again = unsent ? ngx_max(left, 1) : ngx_min(left, 1);
        pc->tries = more ? left : waits ? again : 0;
    }
}

#if (NGX_HTTP_SSL)

static ngx_int_t set_session(ngx_peer_connection_t *pc, void *data)
{
    struct peer *peer = data;
    const struct session *known = &peer->http->sessions[peer->session % SESSIONS];
    return known->session && known->key == peer->session
               ? ngx_ssl_set_session(pc->connection, known->session)
               : NGX_OK;
}

static void save_session(ngx_peer_connection_t *pc, void *data)
{
    struct peer *peer = data;
    struct session *known = &peer->http->sessions[peer->session % SESSIONS];
    ngx_ssl_session_t *session = ngx_ssl_get_session(pc->connection);
    if (session) {
        if (known->session) {
            ngx_ssl_free_session(known->session);
        }
        *known = (struct session){peer->session, session};
    }
}

#elif (NGX_COMPAT)

/* Built without TLS, the module may run in an nginx that has it. */
static ngx_int_t set_session(ngx_peer_connection_t *pc, void *data)
{
    return NGX_OK;
}

static void save_session(ngx_peer_connection_t *pc, void *data)
{
}

#endif

/* Identifies the connections that may carry this request. "keepalive" does not ask whether one
 * speaks HTTP/1 or HTTP/2, as for gRPC. With TLS the name in the handshake selects the site and its
 * certificate, and the settings of the location decide what is verified and which certificate nginx
 * shows. */
static uint64_t kind_of_connection(ngx_http_request_t *r)
{
    uint64_t hash = (uintptr_t)r->upstream->create_request;
#if (NGX_HTTP_SSL || NGX_COMPAT)
    const ngx_http_upstream_t *u = r->upstream;
    if (u->ssl) {
        ngx_http_complex_value_t *values[] = {u->conf->ssl_name, u->conf->ssl_certificate};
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

static bool read_location(const ngx_str_t *text, struct hm_router *router)
{
    u_char copy[64], *end = copy, *from = text->data;
    ngx_unescape_uri(&end, &from, ngx_min(text->len, sizeof copy - 1), 0);
    *end = 0;
    router->is_located = hm_location_read((char *)copy, &router->client);
    return router->is_located;
}

/* Sets what a request is for, and the value that says so. False: the cluster has no such virtual
 * host, or no service can have that name, and the target's service is empty. */
static bool read_target(ngx_http_request_t *r, struct upstream_conf *upstream,
                        struct hm_balance_target *target, ngx_str_t *value)
{
    ngx_uint_t least = upstream->wait > 0; /* who waits has to believe that others are dead */
    *target = (struct hm_balance_target){.max_fails = (uint32_t)ngx_max(upstream->max_fails, least),
                                         .fail_timeout = upstream->fail_timeout,
                                         .wait_ms = upstream->wait,
                                         .router = upstream->router};
    target->router.counts = upstream->is_routed ? ngx_hivemind_counts : NULL;
    if (upstream->client.value.data &&
        ngx_http_complex_value(r, &upstream->client, value) == NGX_OK) {
        (void)read_location(value, &target->router);
    }
    if (ngx_http_complex_value(r, &upstream->value, value) != NGX_OK) {
        return false;
    }
    if (upstream->by_vhost) {
        const struct hm_site *site = ngx_http_hivemind_find_site(*value);
        target->service = site->service;
        target->site = site->number;
        return site->status == HM_OK;
    }
    return hm_name_set(&target->service, (char *)value->data, value->len);
}

/* Keeps an answer out of nginx's cache if its key cannot tell sites apart: without
 * `proxy_cache_key` that has the name of the upstream, which serves them all. */
static void keep_sites_apart(ngx_http_request_t *r, const struct upstream_conf *upstream)
{
#if (NGX_HTTP_CACHE)
    static bool told; /* by this worker */
    if (upstream->value.lengths && r->cache && r->cache->keys.nelts > 1) {
        r->upstream->cacheable = 0;
        if (!told) {
            ngx_log_error(
                NGX_LOG_ERR, r->connection->log, 0,
                "hivemind: no answer is kept in the cache, as its key is the same for all "
                "sites: write \"proxy_cache_key $scheme$host$request_uri;\"");
        }
        told = true;
    }
#endif
}

static ngx_int_t init_peer(ngx_http_request_t *r, ngx_http_upstream_srv_conf_t *us)
{
    struct http_conf *http = ngx_http_get_module_main_conf(r, ngx_http_hivemind_module);
    struct upstream_conf *upstream = ngx_http_conf_upstream_srv_conf(us, ngx_http_hivemind_module);
    struct peer *peer = ngx_pcalloc(r->pool, sizeof *peer);
    if (peer == NULL) {
        return NGX_ERROR;
    }
    peer->http = http;
    peer->table = &ngx_hivemind_table;
    peer->kind = kind_of_connection(r);
    peer->pool = r->pool;
    peer->request = r;
    peer->upstream = r->upstream;
    peer->group = &us->host;

    peer->conf = upstream;
    bool may_exist = read_target(r, upstream, &peer->target, &peer->value);
    if (upstream->sticky.name) {
        peer->target.cookie = ngx_http_hivemind_read_cookie(r, &upstream->sticky);
    }

    keep_sites_apart(r, upstream);
    ngx_int_t loop = may_exist ? ngx_http_hivemind_mark(r, &peer->target.service) : NGX_OK;
    if (loop == NGX_ERROR) {
        return NGX_ERROR;
    }
    r->upstream->peer.data = peer;
#ifdef angie_version
    r->upstream->peer.ctx = r; /* for its "keepalive" */
#endif
    r->upstream->peer.get = loop == NGX_DECLINED ? get_nobody : get_peer;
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
                      "upstream \"%V\" takes its servers from the cluster: \"server\" cannot stand "
                      "beside \"hivemind\" in %s:%ui",
                      &us->host, us->file_name, us->line);
        return NGX_ERROR;
    }
#ifdef angie_version
    if (us->shm_zone) { /* Angie then reads each request's peer as one of round robin */
        ngx_log_error(NGX_LOG_EMERG, cf->log, 0,
                      "upstream \"%V\": on Angie \"zone\" cannot stand beside \"hivemind\", which "
                      "needs none; take it out in %s:%ui",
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

/* True if "sticky" (nginx 1.29.6 and newer) stands in the upstream. It asks the balancing method,
 * which is the first thing in its configuration, for an identity of each server. */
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

/* NULL: the upstream has no block. */
static struct upstream_conf *conf_of(const ngx_http_upstream_srv_conf_t *us)
{
    return us->srv_conf ? ngx_http_conf_upstream_srv_conf(us, ngx_http_hivemind_module) : NULL;
}

/* True if two upstreams would take each other's cookie away. Those for virtual hosts do not, since
 * a browser keeps cookies by site, nor do those for one service. nginx ignores the case of names.
 */
static bool share_cookie(const struct upstream_conf *a, const struct upstream_conf *b)
{
    return a && b && a->sticky.name && b->sticky.name &&
           strcasecmp(a->sticky.name, b->sticky.name) == 0 &&
           (a->by_vhost != b->by_vhost ||
            (!a->by_vhost && ngx_strcasecmp(a->value.value.data, b->value.value.data) != 0));
}

/* Refuses a balancing method that stands behind "hivemind". That method would replace ours, with
 * only a warning by nginx, and would know no server but the one that is down. "sticky" would do
 * nothing. */
static ngx_int_t check_upstreams(ngx_conf_t *cf)
{
    ngx_http_upstream_main_conf_t *main =
        ngx_http_conf_get_module_main_conf(cf, ngx_http_upstream_module);
    ngx_http_upstream_srv_conf_t **all = main->upstreams.elts;
    for (ngx_uint_t i = 0; i < main->upstreams.nelts; i++) {
        const struct upstream_conf *upstream = conf_of(all[i]);
        if (upstream && upstream->value.value.data &&
            (!upstream->balances || is_sticky(cf, all[i]))) {
            ngx_log_error(NGX_LOG_EMERG, cf->log, 0,
                          "upstream \"%V\" balances by \"hivemind\": remove the other method "
                          "(least_conn, ip_hash, hash, random, sticky); \"hivemind\" itself takes "
                          "sticky=COOKIE in %s:%ui",
                          &all[i]->host, all[i]->file_name, all[i]->line);
            return NGX_ERROR;
        }
        for (ngx_uint_t before = 0; before < i; before++) {
            if (share_cookie(conf_of(all[before]), upstream)) {
                ngx_log_error(NGX_LOG_EMERG, cf->log, 0,
                              "upstreams \"%V\" and \"%V\" would take each other's cookie away: "
                              "give \"sticky=%s\" another name in %s:%ui",
                              &all[before]->host, &all[i]->host, upstream->sticky.name,
                              all[i]->file_name, all[i]->line);
                return NGX_ERROR;
            }
        }
    }
    return NGX_OK;
}

static ngx_int_t add_down_server(ngx_conf_t *cf, ngx_http_upstream_srv_conf_t *us)
{
    ngx_http_upstream_server_t *server = ngx_array_push(us->servers);
    ngx_addr_t *addr = ngx_pcalloc(cf->pool, sizeof *addr);
    struct sockaddr_storage *storage = ngx_palloc(cf->pool, sizeof *storage);
    const struct hm_addr nobody = {.family = 4, .ip = {127, 0, 0, 1}, .port = 1};
    if (server == NULL || addr == NULL || storage == NULL) {
        return NGX_ERROR;
    }
    addr->sockaddr = (struct sockaddr *)storage;
    addr->socklen = hm_socket_address(&nobody, 0, storage);
    ngx_str_set(&addr->name, "hivemind");
    ngx_memzero(server, sizeof *server);
    server->name = addr->name;
    server->addrs = addr;
    server->naddrs = 1;
    server->weight = 1;
    server->down = 1;
    return NGX_OK;
}

/* False if nobody can announce the name. Names with variables are not checked. */
static bool may_exist(ngx_str_t name, bool vhost)
{
    char text[256];
    if (ngx_strlchr(name.data, name.data + name.len, '$')) {
        return true;
    }
    if (name.len >= sizeof text) {
        return false;
    }
    *ngx_cpymem(text, name.data, name.len) = '\0';
    return hm_conf_name_fits(vhost ? HM_CONF_DOMAIN : HM_CONF_SERVICE, text);
}

static bool read_time(ngx_str_t argument, const char *name, ngx_msec_t *out)
{
    size_t size = ngx_strlen(name);
    if (argument.len <= size || ngx_strncmp(argument.data, name, size) != 0) {
        return false;
    }
    ngx_int_t time = ngx_parse_time(&(ngx_str_t){argument.len - size, argument.data + size}, 0);
    *out = (ngx_msec_t)time;
    return time != NGX_ERROR;
}

/* Parses max_fails= and fail_timeout=, which mean the same as those of nginx's "server", for every
 * endpoint, and wait=. */
static bool set_parameter(struct upstream_conf *upstream, ngx_str_t argument)
{
    ngx_str_t value = {argument.len - 10, argument.data + 10};
    if (argument.len > 10 && ngx_strncmp(argument.data, "max_fails=", 10) == 0) {
        ngx_int_t fails = ngx_atoi(value.data, value.len);
        upstream->max_fails = (ngx_uint_t)fails;
        return fails != NGX_ERROR && fails <= INT32_MAX;
    }
    return read_time(argument, "fail_timeout=", &upstream->fail_timeout) ||
           read_time(argument, "wait=", &upstream->wait);
}

/* Parses a parameter that turns the router on. */
static bool set_router(ngx_conf_t *cf, struct upstream_conf *upstream, ngx_str_t argument)
{
    static const char *const factors[] = {"delay=%lf%c", "response=%lf%c", "distance=%lf%c",
                                          "errors=%lf%c"};
    struct hm_router *router = &upstream->router;
    const char *text = (char *)argument.data;
    upstream->is_routed = true;
    for (size_t i = 0; i < HM_FIGURES; i++) {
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

static char *set_upstream(ngx_conf_t *cf, ngx_command_t *command, void *data)
{
    struct upstream_conf *upstream = data;
    ngx_http_upstream_srv_conf_t *us =
        ngx_http_conf_get_module_srv_conf(cf, ngx_http_upstream_module);
    ngx_str_t argument = ((ngx_str_t *)cf->args->elts)[1];
    bool service = ngx_strncmp(argument.data, "service=", 8) == 0;
    bool vhost = ngx_strncmp(argument.data, "vhost=", 6) == 0;
    size_t prefix = vhost ? 6 : 8;
    if (upstream->value.value.data) {
        return "is duplicate";
    }
    if (us->peer.init_upstream) {
        return "must stand before \"keepalive\" and without another balancing method";
    }
    if ((!service && !vhost) || argument.len == prefix) {
        ngx_conf_log_error(
            NGX_LOG_EMERG, cf, 0,
            "\"hivemind\" in an upstream takes service=NAME or vhost=$host, not \"%V\"", &argument);
        return NGX_CONF_ERROR;
    }
    ngx_str_t name = {argument.len - prefix, argument.data + prefix};
    if (!may_exist(name, vhost)) {
        ngx_conf_log_error(NGX_LOG_EMERG, cf, 0, "nobody can announce \"%V\": %s", &argument,
                           vhost ? "write a domain name, or one in variables"
                                 : "a service has letters, digits, inner hyphens and underscores, "
                                   "at most 63 characters, one letter at least");
        return NGX_CONF_ERROR;
    }
    upstream->by_vhost = vhost;
    upstream->max_fails = HM_BALANCE_MAX_FAILS;
    upstream->fail_timeout = HM_BALANCE_FAIL_TIMEOUT_MS;
    upstream->router = (struct hm_router){.dataset = "", .factors = HM_ROUTER_FACTORS};
    for (ngx_uint_t i = 2; i < cf->args->nelts; i++) {
        ngx_str_t *parameter = (ngx_str_t *)cf->args->elts + i;
        if (!set_parameter(upstream, *parameter) &&
            !ngx_http_hivemind_set_sticky(cf, &upstream->sticky, *parameter) &&
            !set_router(cf, upstream, *parameter)) {
            ngx_conf_log_error(
                NGX_LOG_EMERG, cf, 0,
                "\"hivemind\" in an upstream takes wait=TIME, max_fails=NUMBER, fail_timeout=TIME, "
                "sticky=COOKIE, dataset=NAME, client=LATITUDE,LONGITUDE and delay=, response=, "
                "distance= and "
                "errors=NUMBER behind the name, not \"%V\"",
                parameter);
            return NGX_CONF_ERROR;
        }
    }
    ngx_http_compile_complex_value_t compile = {
        .cf = cf, .value = &name, .complex_value = &upstream->value};
    if (ngx_http_compile_complex_value(&compile) != NGX_OK || add_down_server(cf, us) != NGX_OK) {
        return NGX_CONF_ERROR;
    }
    ngx_hivemind_need_block(cf);
    ngx_hivemind_conf_of(cf->cycle)->has_sites |= vhost;
    us->peer.init_upstream = init_upstream;
    us->flags = NGX_HTTP_UPSTREAM_CREATE;
    return NGX_CONF_OK;
}

/* Adds the scores of each upstream with a router to the table, for the location in `?client=` or
 * whoever asks. False: that is no location. */
static bool add_scores(ngx_http_request_t *r, struct hm_buf *text)
{
    struct hm_balance *balance =
        ((struct http_conf *)ngx_http_get_module_main_conf(r, ngx_http_hivemind_module))->balance;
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
        (void)read_target(r, upstream, &target, &value); /* without a service: no instances */
        if (ngx_http_arg(r, (u_char *)"client", 6, &value) == NGX_OK &&
            !read_location(&value, &target.router)) {
            return false;
        }
        balance->score_count = 0;
        (void)!hm_balance_has_more(balance, &ngx_hivemind_table, &target,
                                   &(struct hm_balance_tries){0}, ngx_current_msec);
        text->size -= *before == ',' && before[1] ? 2 : 3; /* behind the table, or in the list */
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

static char *set_status(ngx_conf_t *cf, ngx_command_t *command, void *data)
{
    ngx_http_core_loc_conf_t *location =
        ngx_http_conf_get_module_loc_conf(cf, ngx_http_core_module);
    location->handler = status_handler;
    ngx_hivemind_need_block(cf);
    return NGX_CONF_OK;
}

static ngx_int_t finish_configuration(ngx_conf_t *cf)
{
    return ngx_http_hivemind_add_sites(cf) == NGX_OK ? check_upstreams(cf) : NGX_ERROR;
}

static ngx_int_t init_process(ngx_cycle_t *cycle)
{
    struct http_conf *http = ngx_http_cycle_get_module_main_conf(cycle, ngx_http_hivemind_module);
    if (http && ngx_process != NGX_PROCESS_HELPER) {
        static struct hm_balance_known own; /* if there was no memory to share */
        hm_balance_init(http->balance, ngx_hivemind_counts ? &ngx_hivemind_counts->known : &own,
                        (uint64_t)ngx_random() << 32 ^ (uint64_t)ngx_pid);
        ngx_queue_init(&http->under_way);
        http->nobody.fd = (ngx_socket_t)-1;
        http->nobody.data = http;
        http->watch.handler = watch_requests;
        http->watch.data = &http->nobody;
        http->watch.log = cycle->log;
    }
    return NGX_OK;
}

static ngx_command_t commands[] = {
    {ngx_string("hivemind"), NGX_HTTP_UPS_CONF | NGX_CONF_1MORE, set_upstream,
     NGX_HTTP_SRV_CONF_OFFSET, 0, NULL},
    {ngx_string("hivemind_status"), NGX_HTTP_LOC_CONF | NGX_CONF_NOARGS, set_status,
     NGX_HTTP_LOC_CONF_OFFSET, 0, NULL},
    ngx_null_command,
};

static ngx_http_module_t context = {
    .preconfiguration = ngx_http_hivemind_add_variables,
    .postconfiguration = finish_configuration,
    .create_main_conf = create_main_conf,
    .create_srv_conf = create_srv_conf,
};

ngx_module_t ngx_http_hivemind_module = {
    NGX_MODULE_V1, &context, commands, NGX_HTTP_MODULE,       NULL, NULL, init_process, NULL,
    NULL,          NULL,     NULL,     NGX_MODULE_V1_PADDING,
};
