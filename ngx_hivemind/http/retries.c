#include "ngx_hivemind/http/retries.h"

#include "ngx_hivemind/http/waiting_requests.h"
#include "ngx_hivemind/process/shared_memory.h"

/* Returns true if the client has sent GET or HEAD, and the backend receives such a method too. */
static bool has_safe_method(const ngx_http_request_t *r, const ngx_http_upstream_t *upstream)
{
    const ngx_uint_t safe = NGX_HTTP_GET | NGX_HTTP_HEAD;
    /* FastCGI, uwsgi and SCGI send a subrequest with the method of the main request. */
    if (!(r->method & safe) || !(r->main->method & safe)) {
        return false;
    }
    bool is_http = upstream->schema.len >= 4 &&
                   ngx_strncasecmp(upstream->schema.data, (u_char *)"http", 4) == 0;
    if (!is_http) {
        return true;
    }
    /* Only the request line shows the effect of `proxy_method`. HTTP/2 has the preface "PRI"
     * in its place. */
    const u_char *line = upstream->request_bufs->buf->start;
    return ngx_strncmp(line, "GET ", 4) == 0 || ngx_strncmp(line, "HEAD ", 5) == 0 ||
           ngx_strncmp(line, "PRI ", 4) == 0;
}

bool ngx_http_hivemind_is_safe_to_retry(const ngx_http_request_t *r,
                                        const ngx_http_upstream_t *upstream)
{
    if (upstream->state->bytes_received > 0 || r->request_body_no_buffering ||
        !has_safe_method(r, upstream)) {
        return false;
    }
    ngx_msec_t limit = upstream->conf->next_upstream_timeout;
    bool has_time = limit == 0 || ngx_current_msec - upstream->peer.start_time < limit;
    return (upstream->conf->next_upstream & NGX_HTTP_UPSTREAM_FT_TIMEOUT) && has_time;
}

/* True if a kept-alive connection broke before any response byte: the server had closed it while
 * idle, which does not count as a failure. A timeout does. */
static bool is_stale(const ngx_peer_connection_t *pc,
                     const struct ngx_http_hivemind_upstream_request *request)
{
    const ngx_connection_t *connection = pc->connection;
    return pc->cached && connection && !connection->read->timedout &&
           !connection->write->timedout && request->upstream->state->bytes_received == 0;
}

void ngx_http_hivemind_free_peer(ngx_peer_connection_t *pc, void *data, ngx_uint_t state)
{
    struct ngx_http_hivemind_upstream_request *request = data;
    struct ngx_hivemind_peer *peer = &request->peer;
    if (peer->awaits_endpoint) {
        ngx_http_hivemind_end_wait(pc, request);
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
        ngx_http_hivemind_end_try(request, pc->cached ? HM_BALANCE_UNTRIED
                                           : unsent   ? ngx_hivemind_classify_connect_failure(peer)
                                                      : HM_BALANCE_FAILED);
    } else {
        /* The client hung up before the response. The endpoint has only failed if it did not accept
         * the connection in time. */
        bool is_late = !ngx_http_hivemind_is_connected(request) && ngx_hivemind_is_late(peer);
        ngx_http_hivemind_end_try(request, request->upstream->state->bytes_received
                                               ? HM_BALANCE_ANSWERED
                                           : is_late ? HM_BALANCE_REFUSED
                                                     : HM_BALANCE_UNTRIED);
    }
    if (!unsent && ++request->sent_count == NGX_HIVEMIND_SENDS_MAX) {
        pc->tries = 0;
        pc->cached = 0;
    } else if (state) { /* nginx wants another endpoint, and keeps the status if there is none */
        bool is_slow = pc->connection && pc->connection->read->timedout;
        bool more = hm_balance_has_more(&ngx_hivemind_balance, &ngx_hivemind_table, &peer->target,
                                        &peer->tries, ngx_current_msec);
        bool waits = !is_slow && ngx_http_hivemind_may_wait(peer);
        /* A request that was already sent may have had side effects, so retry it at most once. */
        ngx_uint_t left = request->tries_left - 1,
                   again = unsent ? ngx_max(left, 1) : ngx_min(left, 1);
        pc->tries = more ? left : waits ? again : 0;
    }
}
