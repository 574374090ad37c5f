#include "ngx_hivemind/common/attempts.h"

#include "core/base/hash.h"
#include "core/base/socket_address.h"
#include "core/conf/value.h"

#include <netinet/tcp.h>

/* A connection attempt that takes longer makes other requests avoid the endpoint. One lost
 * packet stays below this limit, because TCP retransmits after a second. */
#define SLOW_CONNECT_MS 1500

/* Interval at which a worker checks the requests that have been in flight for longer than this. */
#define WATCH_MS 500
/* The same interval while requests are waiting for an endpoint. */
#define WAKE_MS 50
/* An endpoint is unresponsive after this many unanswered TCP retransmissions (at 0.2, 0.6, 1.4
 * and 3 s) or keepalive probes (one per second). */
#define SILENT_RETRANSMITS 4
#define SILENT_PROBES      3
/* The largest value of TCP_KEEPCNT. The probes only observe, and must not end a connection. */
#define KEEPALIVE_PROBES_MAX 127
/* The marks of machines that have stalled together end within this time of each other. */
#define MARK_SKEW_MS 2000

#define ADDRESS_CACHE_SIZE 1024u /* size of the worker's cache of formatted addresses */

static struct sockaddr_in placeholder_address = {.sin_family = AF_INET};
ngx_addr_t ngx_hivemind_placeholder_addr = {(struct sockaddr *)&placeholder_address,
                                            sizeof placeholder_address, ngx_string("hivemind")};

struct hm_balance ngx_hivemind_balance;
static ngx_queue_t active_requests; /* this worker's in-flight requests, by start time */
static ngx_event_t watch;

/* ---- the directive ---- */

/* Returns false if the name is not valid for an announcement. Names with variables are not
 * checked. */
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

bool ngx_hivemind_read_time(ngx_str_t argument, const char *name, ngx_msec_t *out)
{
    size_t size = ngx_strlen(name);
    if (argument.len <= size || ngx_strncmp(argument.data, name, size) != 0) {
        return false;
    }
    ngx_int_t time = ngx_parse_time(&(ngx_str_t){argument.len - size, argument.data + size}, 0);
    *out = (ngx_msec_t)time;
    return time != NGX_ERROR;
}

/* Parses an argument that consists of `name`, including its equals sign, and a nonempty value. */
static bool read_value(ngx_str_t argument, const char *name, ngx_str_t *out)
{
    size_t size = ngx_strlen(name);
    if (argument.len <= size || ngx_strncmp(argument.data, name, size) != 0 || out->data) {
        return false;
    }
    *out = (ngx_str_t){argument.len - size, argument.data + size};
    return true;
}

static bool has_variables(ngx_str_t value)
{
    return ngx_strlchr(value.data, value.data + value.len, '$') != NULL;
}

bool ngx_hivemind_set_parameter(struct ngx_hivemind_upstream *upstream, ngx_str_t argument)
{
    ngx_str_t value = {argument.len - 10, argument.data + 10};
    if (argument.len > 10 && ngx_strncmp(argument.data, "max_fails=", 10) == 0) {
        ngx_int_t fails = ngx_atoi(value.data, value.len);
        upstream->max_fails = (ngx_uint_t)fails;
        return fails != NGX_ERROR && fails <= INT32_MAX;
    }
    if (read_value(argument, "tag=", &upstream->tag)) {
        return has_variables(upstream->tag) || upstream->tag.len <= HM_NAME_MAX;
    }
    if (read_value(argument, "hash=", &upstream->hash)) {
        /* A constant key would send all requests to one instance. */
        return has_variables(upstream->hash);
    }
    if (ngx_strcmp(argument.data, "close=failing") == 0) {
        upstream->closes_failing = true;
        return true;
    }
    return ngx_hivemind_read_time(argument, "fail_timeout=", &upstream->fail_timeout) ||
           ngx_hivemind_read_time(argument, "wait=", &upstream->wait);
}

char *ngx_hivemind_set_upstream(ngx_conf_t *cf, struct ngx_hivemind_upstream *upstream,
                                bool has_method)
{
    ngx_str_t argument = ((ngx_str_t *)cf->args->elts)[1];
    bool service = ngx_strncmp(argument.data, "service=", 8) == 0;
    bool vhost = ngx_strncmp(argument.data, "vhost=", 6) == 0;
    size_t prefix = vhost ? 6 : 8;
    if (upstream->name.data) {
        return "is duplicate";
    }
    if (has_method) {
        return "must come before \"keepalive\" and cannot be combined with another load balancing "
               "method";
    }
    if ((!service && !vhost) || argument.len == prefix) {
        ngx_conf_log_error(
            NGX_LOG_EMERG, cf, 0,
            "\"hivemind\" in an upstream expects service=NAME or vhost=$host, not \"%V\"",
            &argument);
        return NGX_CONF_ERROR;
    }
    ngx_str_t name = {argument.len - prefix, argument.data + prefix};
    if (!may_exist(name, vhost)) {
        ngx_conf_log_error(NGX_LOG_EMERG, cf, 0, "invalid name in \"%V\": %s", &argument,
                           vhost ? "expected a domain name, which may contain variables"
                                 : "a service name has up to 63 letters, digits, inner hyphens and "
                                   "underscores, including at least one letter");
        return NGX_CONF_ERROR;
    }
    upstream->name = name;
    upstream->by_vhost = vhost;
    upstream->max_fails = HM_BALANCE_MAX_FAILS;
    upstream->fail_timeout = HM_BALANCE_FAIL_TIMEOUT_MS;
    ngx_hivemind_need_block(cf);
    ngx_hivemind_conf_of(cf->cycle)->has_sites |= vhost;
    return NGX_CONF_OK;
}

/* ---- attempts ---- */

bool ngx_hivemind_set_target(const struct ngx_hivemind_upstream *upstream, ngx_str_t value,
                             struct hm_balance_target *target)
{
    ngx_uint_t least = upstream->wait > 0; /* waiting requires marking endpoints down */
    *target = (struct hm_balance_target){.max_fails = (uint32_t)ngx_max(upstream->max_fails, least),
                                         .fail_timeout = upstream->fail_timeout,
                                         .wait_ms = upstream->wait};
    if (upstream->by_vhost) {
        const struct hm_site *site = ngx_hivemind_find_site(value);
        target->service = site->declaration.service;
        target->site = site->number;
        target->traits = site->traits;
        return site->status == HM_OK;
    }
    return hm_name_set(&target->service, (char *)value.data, value.len);
}

void ngx_hivemind_set_selection(ngx_str_t tag, ngx_str_t hash, struct hm_balance_target *target)
{
    target->tag = tag.len ? hm_pool_of_tag((struct hm_bytes){tag.data, tag.len}) : 0;
    target->hash_key = hash.len ? hm_hash(0, (struct hm_bytes){hash.data, hash.len}) | 1 : 0;
}

/* Sets the connection's address and name, allocated from the request pool because nginx retains
 * them. "keepalive" matches connections by the bytes of the address, so bytes that the kernel
 * ignores hold the kind of the connection. */
static ngx_int_t format_endpoint(ngx_peer_connection_t *pc, struct ngx_hivemind_peer *peer,
                                 const struct hm_addr *addr)
{
    static struct formatted_address {
        struct hm_addr addr;
        struct sockaddr_in6 socket; /* large enough for a sockaddr_in, too */
        socklen_t socket_size;
        ngx_str_t name;
        char text[HM_ADDR_TEXT_BYTES];
    } recent[ADDRESS_CACHE_SIZE];
    struct formatted_address *known = &recent[hm_hash_addr(addr) % ADDRESS_CACHE_SIZE];
    struct formatted_address *own = ngx_palloc(peer->pool, sizeof *own);
    if (own == NULL) {
        return NGX_ERROR;
    }
    if (!hm_addr_equal(&known->addr, addr)) {
        struct sockaddr_storage storage;
        known->addr = *addr;
        known->socket_size = hm_socket_address(addr, 0, &storage);
        ngx_memcpy(&known->socket, &storage, known->socket_size);
        known->name.len = ngx_strlen(hm_addr_format(addr, known->text));
    }
    *own = *known;
    uint64_t kind =
        peer->needs_new_connection ? hm_random_u64(&ngx_hivemind_balance.random) : peer->kind;
    if (addr->family == 4) {
        ngx_memcpy(((struct sockaddr_in *)&own->socket)->sin_zero, &kind, sizeof kind);
    } else {
        own->socket.sin6_flowinfo = (uint32_t)kind;
        if (!IN6_IS_ADDR_LINKLOCAL(&own->socket.sin6_addr)) {
            own->socket.sin6_scope_id = (uint32_t)(kind >> 32);
        }
    }
    own->name.data = (u_char *)own->text;
    pc->sockaddr = (struct sockaddr *)&own->socket;
    pc->socklen = own->socket_size;
    pc->name = &own->name;
    return NGX_OK;
}

void ngx_hivemind_begin_try(struct ngx_hivemind_peer *peer)
{
    ngx_queue_insert_tail(&active_requests, &peer->queue);
    peer->is_in_flight = true;
    peer->since = ngx_current_msec;
    peer->generation = 0;
    peer->has_keepalive = false;
    if (watch.timer_set && watch.cancelable && peer->awaits_endpoint) {
        ngx_del_timer(&watch); /* nginx ignores a timer change of less than 0.3 s */
    }
    if (!watch.timer_set) {
        watch.cancelable = !peer->awaits_endpoint;
        ngx_add_timer(&watch, peer->awaits_endpoint ? WAKE_MS : WATCH_MS);
    }
}

enum hm_try_outcome ngx_hivemind_classify_connect_failure(const struct ngx_hivemind_peer *peer)
{
#if (NGX_SSL || NGX_COMPAT)
    /* nginx sets up TLS only after the TCP connection was accepted. */
    if (peer->pc->connection && peer->pc->connection->ssl && !peer->tries.is_slow) {
        return HM_BALANCE_HANDSHAKE_FAILED;
    }
#endif
    return HM_BALANCE_REFUSED;
}

void ngx_hivemind_end_try(struct ngx_hivemind_peer *peer, enum hm_try_outcome end)
{
    ngx_queue_remove(&peer->queue);
    peer->is_in_flight = false;
    hm_balance_ended(&ngx_hivemind_balance, &peer->target, &peer->tries, end, ngx_current_msec);
}

enum hm_status ngx_hivemind_choose(struct ngx_hivemind_peer *peer, struct hm_table_endpoint *out)
{
    enum hm_status status = hm_balance_choose(&ngx_hivemind_balance, &ngx_hivemind_table,
                                              &peer->target, &peer->tries, ngx_current_msec, out);
    /* The value of $upstream_addr if there is no endpoint, as with nginx's own methods. */
    peer->pc->name = peer->group;
    if (status != HM_OK) {
        return status;
    }
    ngx_hivemind_begin_try(peer);
    peer->host = out->host;
    if (format_endpoint(peer->pc, peer, &out->addr) != NGX_OK) {
        ngx_hivemind_end_try(peer, HM_BALANCE_UNTRIED);
        return HM_IO;
    }
    return HM_OK;
}

void ngx_hivemind_log_no_endpoint(const struct ngx_hivemind_peer *peer, enum hm_status status)
{
    const struct hm_name *service = &peer->target.service;
    const char *kind = peer->conf->by_vhost ? "virtual host" : "service";
    bool is_known = hm_table_details(&ngx_hivemind_table).current;
    if (status == HM_BUSY) {
        ngx_log_error(NGX_LOG_CRIT, peer->pc->log, 0,
                      "hivemind: cannot read the routing table (%s \"%V\")", kind, &peer->value);
    } else if (status == HM_NOT_FOUND) {
        ngx_log_error(NGX_LOG_ERR, peer->pc->log, 0,
                      "hivemind: %s%s%s has no available instance%s (%s \"%V\")%s",
                      service->size ? "service \"" : "the cluster", service->text,
                      service->size ? "\"" : "", peer->target.tag ? " with the requested tag" : "",
                      kind, &peer->value,
                      is_known ? "" : ", according to the last known cluster state");
    }
}

/* ---- in-flight requests ---- */

bool ngx_hivemind_is_late(const struct ngx_hivemind_peer *peer)
{
    return ngx_current_msec - peer->since >= SLOW_CONNECT_MS;
}

/* Starts TCP keepalive probes. They reveal a silent machine, and make a machine that has rebooted
 * reset the connection. */
static void start_probes(struct ngx_hivemind_peer *peer, ngx_connection_t *connection)
{
    const int on = 1, second = 1, probes = KEEPALIVE_PROBES_MAX;
    if (!peer->has_keepalive) {
        peer->has_keepalive = true;
        (void)setsockopt(connection->fd, IPPROTO_TCP, TCP_KEEPIDLE, &second, sizeof second);
        (void)setsockopt(connection->fd, IPPROTO_TCP, TCP_KEEPINTVL, &second, sizeof second);
        (void)setsockopt(connection->fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
        (void)setsockopt(connection->fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
        /* So that `keepalive` does not reuse the connection. */
        connection->requests = NGX_MAX_INT32_VALUE;
    }
}

/* Returns true if the peer no longer acknowledges TCP segments. An instance that is merely slow
 * still does. */
static bool is_silent(struct ngx_hivemind_peer *peer, ngx_connection_t *connection)
{
    struct tcp_info info;
    socklen_t size = sizeof info;
    start_probes(peer, connection);
    if (getsockopt(connection->fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) {
        return false;
    }
    return info.tcpi_retransmits >= SILENT_RETRANSMITS ||
           (info.tcpi_probes >= SILENT_PROBES && ngx_current_msec >= peer->probes_ignored_until);
}

/* Returns the target that this request would have now, as its site may have moved to another
 * service. */
static struct hm_balance_target current_target(const struct ngx_hivemind_peer *peer)
{
    struct hm_balance_target target = peer->target;
    struct hm_bytes host = {peer->value.data, peer->value.len};
    if (peer->conf->by_vhost && !peer->has_path_route &&
        hm_balance_find_site(&ngx_hivemind_table, host, &target) == HM_NOT_FOUND) {
        target.service = (struct hm_name){0};
    }
    return target;
}

static bool has_passing(const struct ngx_hivemind_peer *peer)
{
    return hm_balance_has_passing(&ngx_hivemind_balance, &ngx_hivemind_table, current_target(peer),
                                  ngx_current_msec);
}

/* Returns true if close=failing should abort the attempt. While no endpoint passes, the check
 * itself may be wrong, so in-flight requests stay on failing endpoints, just as new requests go
 * there. An unresponsive host may only be stalling, which is_lost decides; but a UDP session has no
 * connection that could show a loss. */
static bool is_out_of_rotation(const struct ngx_hivemind_peer *peer)
{
    if (peer->endpoint_status == HM_BALANCE_UNRESPONSIVE && peer->pc->type != SOCK_DGRAM) {
        return false;
    }
    if (peer->endpoint_status == HM_BALANCE_TIMED_OUT &&
        hm_endpoint_counts_is_busy(ngx_hivemind_counts, peer->tries.hash,
                                   &peer->tries.tried[peer->tries.count - 1], ngx_current_msec)) {
        return false; /* sticky sessions still send their requests there */
    }
    return peer->endpoint_status == HM_BALANCE_GONE ||
           (peer->endpoint_status >= HM_BALANCE_FAILING && has_passing(peer));
}

/* Returns true if the cluster has found that the endpoint or its host does not respond. An endpoint
 * that was withdrawn, or that answers its check with an error, may still finish its requests. */
static bool is_reported_unresponsive(const struct ngx_hivemind_peer *peer)
{
    if (peer->endpoint_status == HM_BALANCE_GONE) {
        /* The table follows a removal with a delay, in which the attempt may have begun. */
        hm_ms since = peer->since - ngx_min(peer->since, WATCH_MS);
        return hm_failure_cache_has_failed_host(ngx_hivemind_balance.known, &peer->host, since);
    }
    if (peer->endpoint_status == HM_BALANCE_TIMED_OUT) {
        /* A check also times out in the queue of a busy application, where moving requests would
         * only add load. */
        return peer->seems_hung;
    }
    return peer->endpoint_status > HM_BALANCE_TIMED_OUT;
}

/* Returns true if close=unresponsive should abort the attempt. A request moves only once, because
 * the request itself may be what blocks its instance. */
static bool should_move(struct ngx_hivemind_peer *peer, bool is_late)
{
    if (!peer->may_move || peer->was_moved || peer->endpoint_status == HM_BALANCE_USABLE) {
        return false;
    }
    if (!hm_balance_can_move(&ngx_hivemind_balance, &ngx_hivemind_table, &peer->target,
                             &peer->tries, ngx_current_msec)) {
        return false;
    }
    return is_reported_unresponsive(peer) || is_late || is_silent(peer, peer->pc->connection);
}

/* Returns true if both the cluster and the connection show that the endpoint's machine is dead. A
 * marked machine may only be stalling. It loses only the attempts that a passing endpoint can take
 * over, and with close=failing all attempts while an endpoint passes. */
static bool is_lost(struct ngx_hivemind_peer *peer, bool is_late)
{
    if (peer->endpoint_status < HM_BALANCE_UNRESPONSIVE) {
        return false;
    }
    if (peer->endpoint_status == HM_BALANCE_UNRESPONSIVE) {
        if (!has_passing(peer)) {
            peer->kept_until = ngx_current_msec + MARK_SKEW_MS;
        }
        if (ngx_current_msec < peer->kept_until) {
            /* These probes only detect a reboot. A stalled machine still gets its full time. */
            start_probes(peer, peer->pc->connection);
            peer->probes_ignored_until = ngx_current_msec + WATCH_MS + SILENT_PROBES * 1000;
            return false;
        }
        if (!is_late && !peer->is_repeatable && !peer->conf->closes_failing) {
            /* The connection then ends without a further delay at a removal or after a reboot. */
            start_probes(peer, peer->pc->connection);
            return false;
        }
    }
    return is_late || is_silent(peer, peer->pc->connection);
}

void ngx_hivemind_check_attempt(struct ngx_hivemind_peer *peer, bool is_connected, bool reads)
{
    const struct hm_table_details table = hm_table_details(&ngx_hivemind_table);
    ngx_connection_t *connection = peer->pc->connection;
    bool late = !is_connected && ngx_hivemind_is_late(peer);
    if (late && !peer->tries.is_slow) {
        hm_balance_note_slow(&ngx_hivemind_balance, &peer->target, &peer->tries, ngx_current_msec);
    }
    if (peer->generation != table.generation) {
        const struct hm_balance_target target = current_target(peer);
        peer->generation = table.generation;
        peer->endpoint_status = hm_balance_status(&ngx_hivemind_table, &target,
                                                  &peer->tries.tried[peer->tries.count - 1]);
    }
    if (connection == NULL || !table.current) {
        return;
    }
    if (peer->conf->closes_failing && is_out_of_rotation(peer)) {
        ngx_log_error(NGX_LOG_ERR, peer->pool->log, 0,
                      "hivemind: instance %V was removed from service \"%s\", closing the "
                      "connection (close=failing)",
                      peer->pc->name, peer->target.service.text);
    } else if (should_move(peer, late)) {
        peer->was_moved = true;
        peer->tries.is_moving = true;
        ngx_log_error(NGX_LOG_ERR, peer->pool->log, 0,
                      "hivemind: instance %V of service \"%s\" does not respond, retrying on "
                      "another instance (close=unresponsive)",
                      peer->pc->name, peer->target.service.text);
    } else if (!is_lost(peer, late)) {
        return;
    }
    ngx_event_t *event = reads ? connection->read : connection->write;
    event->delayed = 0; /* otherwise nginx treats the timeout as the end of a rate limit delay */
    if (event->timer_set) {
        ngx_del_timer(event); /* nginx ignores a timer change of less than 0.3 s */
    }
    ngx_add_timer(event, 0);
}

static void poll_active_requests(ngx_event_t *event)
{
    ngx_queue_t *end = ngx_queue_sentinel(&active_requests);
    event->cancelable = 1; /* only waiting requests delay the exit of an old worker */
    for (ngx_queue_t *at = ngx_queue_head(&active_requests); at != end; at = ngx_queue_next(at)) {
        struct ngx_hivemind_peer *peer = ngx_queue_data(at, struct ngx_hivemind_peer, queue);
        event->cancelable &= !peer->awaits_endpoint;
        if (peer->awaits_endpoint || ngx_current_msec - peer->since >= WATCH_MS) {
            peer->watch(peer);
        }
    }
    if (!ngx_queue_empty(&active_requests)) {
        ngx_add_timer(event, event->cancelable ? WATCH_MS : WAKE_MS);
    }
}

ngx_int_t ngx_hivemind_init_worker(ngx_cycle_t *cycle)
{
    static struct hm_failure_cache own; /* fallback without shared memory */
    /* nginx expects a connection for every event. */
    static ngx_connection_t dummy_connection = {.fd = (ngx_socket_t)-1};
    hm_balance_init(&ngx_hivemind_balance, ngx_hivemind_counts ? &ngx_hivemind_counts->known : &own,
                    (uint64_t)ngx_random() << 32 ^ (uint64_t)ngx_pid);
    ngx_hivemind_balance.counts = ngx_hivemind_counts;
    ngx_queue_init(&active_requests);
    watch = (ngx_event_t){
        .handler = poll_active_requests, .data = &dummy_connection, .log = cycle->log};
    return NGX_OK;
}
