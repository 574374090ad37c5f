#include "ngx_hivemind/http/backend_steps/waiting_requests.h"

#include "ngx_hivemind/http/backend_steps/prefix.h"
#include "ngx_hivemind/http/backend_steps/route.h"
#include "ngx_hivemind/http/site_steps/login_check.h"
#include "ngx_hivemind/process/shared_memory.h"

/* An invalid descriptor, so that any query of the socket's state fails. */
#define NO_SOCKET INT_MAX

ngx_log_t ngx_http_hivemind_silent_log;

/* nginx sees a pending connection that eventually fails, and then retries through
 * `proxy_next_upstream`. A quarter of the worker's connections is kept free. */
bool ngx_http_hivemind_begin_wait(ngx_peer_connection_t *pc,
                                  struct ngx_http_hivemind_upstream_request *request)
{
    struct ngx_hivemind_peer *peer = &request->peer;
    static struct sockaddr placeholder_addr;
    if (!ngx_http_hivemind_may_wait(peer) ||
        !(request->upstream->conf->next_upstream & NGX_HTTP_UPSTREAM_FT_ERROR) ||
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

void ngx_http_hivemind_wake_waiting_request(struct ngx_http_hivemind_upstream_request *request)
{
    struct ngx_hivemind_peer *peer = &request->peer;
    ngx_connection_t *connection = peer->pc->connection;
    if (connection->write->timer_set) { /* the timer of `proxy_connect_timeout` */
        ngx_del_timer(connection->write);
    }
    struct hm_bytes host = {peer->value.data, peer->value.len};
    enum hm_status status = HM_OK;
    /* The site may have moved to another service. */
    if (peer->conf->by_vhost && !request->is_stripped &&
        !ngx_http_hivemind_is_login_check(request->r)) {
        status = hm_balance_find_site(&ngx_hivemind_table, host, &peer->target);
        if (status == HM_OK) {
            ngx_http_hivemind_match_route(request);
            (void)ngx_http_hivemind_strip_prefix(request);
        }
    }
    if (status != HM_BUSY &&
        hm_balance_should_wake(&ngx_hivemind_balance, &ngx_hivemind_table, &peer->target,
                               &peer->tries, ngx_current_msec)) {
        connection->log = &ngx_http_hivemind_silent_log;
        ngx_post_event(connection->write, &ngx_posted_events);
    }
}

void ngx_http_hivemind_end_wait(ngx_peer_connection_t *pc,
                                struct ngx_http_hivemind_upstream_request *request)
{
    ngx_queue_remove(&request->peer.queue);
    request->peer.is_in_flight = request->peer.awaits_endpoint = false;
    pc->tries = request->tries_left;
    pc->start_time = ngx_current_msec; /* restart `proxy_next_upstream_timeout` */
}
