#include "ngx_hivemind/http/backend_steps/retries.h"

#include "ngx_hivemind/http/backend_steps/connection_reuse.h"
#include "ngx_hivemind/http/backend_steps/waiting_requests.h"
#include "ngx_hivemind/http/upstream/transport_rules.h"
#include "ngx_hivemind/process/shared_memory.h"

/* The methods whose repetition changes no data. */
static const struct {
    ngx_uint_t bit;
    const char *line;
} reading_methods[] = {{NGX_HTTP_GET, "GET "},
                       {NGX_HTTP_HEAD, "HEAD "},
                       {NGX_HTTP_OPTIONS, "OPTIONS "},
                       {NGX_HTTP_PROPFIND, "PROPFIND "}};

/* Returns the method that the backend receives, or 0 if that method may change data. */
static ngx_uint_t find_reading_method(const ngx_http_request_t *r,
                                      const ngx_http_upstream_t *upstream)
{
    const bool is_http = upstream->schema.len >= 4 &&
                         ngx_strncasecmp(upstream->schema.data, (u_char *)"http", 4) == 0;
    /* HTTP/2 has the preface "PRI" in place of a request line. */
    const bool has_line = is_http && !ngx_http_hivemind_has_request_line(upstream, "PRI ");
    /* FastCGI, uwsgi and SCGI send a subrequest with the method of the main request. */
    const ngx_uint_t method = is_http ? r->method : r->main->method;
    HM_EACH(reading_methods, HM_COUNT(reading_methods), reading) {
        if (has_line ? ngx_http_hivemind_has_request_line(upstream, reading->line)
                     : method == reading->bit) {
            return reading->bit;
        }
    }
    return 0;
}

/* Returns true if the client has sent GET or HEAD, and the backend receives such a method too. */
static bool has_safe_method(const ngx_http_request_t *r, const ngx_http_upstream_t *upstream)
{
    const ngx_uint_t safe = NGX_HTTP_GET | NGX_HTTP_HEAD;
    return (r->method & safe) && (r->main->method & safe) &&
           (find_reading_method(r, upstream) & safe);
}

/* Returns true if the instance has the whole request, and may still change data because of it, even
 * after the client's next request. nginx waits for a response only after it has sent everything. */
static bool may_still_write(const ngx_peer_connection_t *pc,
                            const struct ngx_http_hivemind_upstream_request *request)
{
    const ngx_http_upstream_t *upstream = request->upstream;
    return pc->connection->read->timedout && !request->peer.has_dead_host &&
           !(upstream->conf->next_upstream & NGX_HTTP_UPSTREAM_FT_NON_IDEMPOTENT) &&
           !find_reading_method(request->r, upstream);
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

static void log_timeout(const struct ngx_http_hivemind_upstream_request *request)
{
    const struct ngx_hivemind_peer *peer = &request->peer;
    ngx_log_error(NGX_LOG_ERR, peer->pool->log, 0,
                  "hivemind: instance %V of service \"%s\" did not respond in time. If the "
                  "application needs longer, raise %s",
                  peer->pc->name, peer->target.service.text,
                  peer->conf->by_vhost ? "`timeout` in the site file"
                                       : "the location's timeouts, such as `proxy_read_timeout`");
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
    if (request->conf->idle && pc->connection == NULL && !(state & NGX_PEER_FAILED)) {
        ngx_http_hivemind_reclaim_connection(pc, request);
    }
    ngx_http_hivemind_record_attempt(&request->outcome, request->upstream, state & NGX_PEER_FAILED);
    if (request->outcome.reason == NGX_HIVEMIND_TIMEOUT && !request->outcome.has_verdict) {
        log_timeout(request); /* the key does not apply to the check of a login */
    }
    if (state && request->set_cookie) { /* the client will not get this endpoint's response */
        request->set_cookie->hash = 0;
    }
    bool unsent = pc->connection == NULL || !request->upstream->request_sent;
    if (!unsent) {
        ngx_http_hivemind_end_transport(request->upstream, peer->has_dead_host);
    }
    if (request->outcome.reason == NGX_HIVEMIND_NO_STATUS_LINE) {
        /* One faulty page must not mark a working instance down, which would move its sessions. */
        ngx_http_hivemind_end_try(request, HM_BALANCE_ANSWERED);
    } else if (state & NGX_PEER_FAILED) {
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
    if (!unsent &&
        (++request->sent_count == NGX_HIVEMIND_SENDS_MAX || may_still_write(pc, request))) {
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
        if (more && left) {
            pc->tries = left;
        } else { /* a request that may wait keeps a try, however many instances have refused it */
            pc->tries = waits ? again : 0;
        }
    }
}
