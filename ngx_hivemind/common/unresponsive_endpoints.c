#include "ngx_hivemind/common/unresponsive_endpoints.h"

#include "ngx_hivemind/process/shared_memory.h"

#include <netinet/tcp.h>

/* An endpoint is unresponsive after this many unanswered TCP retransmissions (at 0.2, 0.6, 1.4
 * and 3 s) or keepalive probes (one per second). */
#define SILENT_RETRANSMITS 4
#define SILENT_PROBES      3
/* The largest value of TCP_KEEPCNT. The probes only observe, and must not end a connection. */
#define KEEPALIVE_PROBES_MAX 127
/* The marks of machines that have stalled together end within this time of each other. */
#define MARK_SKEW_MS 2000
/* How long close=failing keeps the connections of a worker that no longer receives updates. */
static constexpr hm_ms ABANDONED_MS = 60'000;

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
        hm_ms since = peer->since - ngx_min(peer->since, NGX_HIVEMIND_WATCH_MS);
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
            peer->probes_ignored_until =
                ngx_current_msec + NGX_HIVEMIND_WATCH_MS + SILENT_PROBES * 1000;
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

/* Returns true if this worker has outlived its node, as after a binary upgrade, and so cannot learn
 * of a failure. A node that cannot reach the cluster still holds the table. */
static bool is_cut_off(const struct hm_table_details *table)
{
    return ngx_exiting && table->abandoned_at != 0 &&
           hm_elapsed_ms(table->abandoned_at, ngx_current_msec) >= ABANDONED_MS;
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
    const bool is_unmonitored = peer->conf->closes_failing && is_cut_off(&table);
    if (connection == NULL || (!table.current && !is_unmonitored)) {
        return;
    }
    if (is_unmonitored) {
        ngx_log_error(NGX_LOG_ERR, peer->pool->log, 0,
                      "hivemind: this worker of a replaced nginx receives no cluster updates, "
                      "closing the connection to instance %V of service \"%s\" (close=failing)",
                      peer->pc->name, peer->target.service.text);
    } else if (peer->conf->closes_failing && is_out_of_rotation(peer)) {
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
    /* A machine that is only marked may be paused, and can still complete the request. */
    peer->has_dead_host = peer->endpoint_status > HM_BALANCE_UNRESPONSIVE &&
                          is_reported_unresponsive(peer) && is_silent(peer, connection);
    peer->was_aborted = true;
    ngx_event_t *event = reads ? connection->read : connection->write;
    event->delayed = 0; /* otherwise nginx treats the timeout as the end of a rate limit delay */
    if (event->timer_set) {
        ngx_del_timer(event); /* nginx ignores a timer change of less than 0.3 s */
    }
    ngx_add_timer(event, 0);
}
