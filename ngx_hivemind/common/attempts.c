#include "ngx_hivemind/common/attempts.h"

#include "core/base/hash.h"
#include "core/base/socket_address.h"
#include "ngx_hivemind/common/site_lookup.h"
#include "ngx_hivemind/process/configuration.h"
#include "ngx_hivemind/process/shared_memory.h"

/* A connection attempt that takes longer makes other requests avoid the endpoint. One lost
 * packet stays below this limit, because TCP retransmits after a second. */
#define SLOW_CONNECT_MS 1500

/* Replaces NGX_HIVEMIND_WATCH_MS while requests are waiting for an endpoint. */
#define WAKE_MS            50
#define ADDRESS_CACHE_SIZE 1024u /* size of the worker's cache of formatted addresses */

struct hm_balance ngx_hivemind_balance;
static ngx_queue_t active_requests; /* this worker's in-flight requests, by start time */
static ngx_event_t watch;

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
        target->marks = site->marks;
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

/* Returns the address to connect to. A relay of this nginx is skipped, which saves a hop, and shows
 * that the application has refused a connection, so that even a POST request can be repeated. */
static const struct hm_addr *find_destination(const struct ngx_hivemind_peer *peer,
                                              const struct hm_table_endpoint *endpoint)
{
    if (!endpoint->is_local || peer->pc->type == SOCK_DGRAM) {
        return &endpoint->addr;
    }
    const ngx_array_t *relays = &ngx_hivemind_conf_of((ngx_cycle_t *)ngx_cycle)->relays;
    const struct ngx_hivemind_relay *relay =
        HM_FIND((struct ngx_hivemind_relay *)relays->elts, relays->nelts, one,
                one->port == endpoint->addr.port &&
                    hm_name_equal_nocase(&one->service, &peer->target.service));
    return relay ? &relay->target : &endpoint->addr;
}

void ngx_hivemind_begin_try(struct ngx_hivemind_peer *peer)
{
    ngx_queue_insert_tail(&active_requests, &peer->queue);
    peer->is_in_flight = true;
    peer->since = ngx_current_msec;
    peer->generation = 0;
    peer->has_keepalive = false;
    peer->has_dead_host = false;
    peer->was_aborted = false;
    if (watch.timer_set && watch.cancelable && peer->awaits_endpoint) {
        ngx_del_timer(&watch); /* nginx ignores a timer change of less than 0.3 s */
    }
    if (!watch.timer_set) {
        watch.cancelable = !peer->awaits_endpoint;
        ngx_add_timer(&watch, peer->awaits_endpoint ? WAKE_MS : NGX_HIVEMIND_WATCH_MS);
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
    if (format_endpoint(peer->pc, peer, find_destination(peer, out)) != NGX_OK) {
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

static void poll_active_requests(ngx_event_t *event)
{
    ngx_queue_t *end = ngx_queue_sentinel(&active_requests);
    event->cancelable = 1; /* only waiting requests delay the exit of an old worker */
    for (ngx_queue_t *at = ngx_queue_head(&active_requests); at != end; at = ngx_queue_next(at)) {
        struct ngx_hivemind_peer *peer = ngx_queue_data(at, struct ngx_hivemind_peer, queue);
        event->cancelable &= !peer->awaits_endpoint;
        if (peer->awaits_endpoint || ngx_current_msec - peer->since >= NGX_HIVEMIND_WATCH_MS) {
            peer->watch(peer);
        }
    }
    if (!ngx_queue_empty(&active_requests)) {
        ngx_add_timer(event, event->cancelable ? NGX_HIVEMIND_WATCH_MS : WAKE_MS);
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
