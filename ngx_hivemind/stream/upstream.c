#include "ngx_hivemind/stream/upstream.h"

#include "ngx_hivemind/common/attempts.h"
#include "ngx_hivemind/common/unresponsive_endpoints.h"
#include "ngx_hivemind/stream/access.h"

struct session {
    /* Must be the first field, so that the pointers are interchangeable. */
    struct ngx_hivemind_peer peer;
    const ngx_stream_session_t *s;
};

static ngx_int_t get_peer(ngx_peer_connection_t *pc, void *data)
{
    const struct session *session = data;
    struct ngx_hivemind_peer *peer = data;
    struct hm_table_endpoint endpoint;
    enum hm_status status = ngx_hivemind_choose(peer, &endpoint);
    if (status == HM_OK &&
        !ngx_hivemind_may_connect(session->s->connection, &peer->target, peer->value)) {
        ngx_hivemind_end_try(peer, HM_BALANCE_UNTRIED);
        pc->name = peer->group;
        return NGX_BUSY;
    }
    ngx_hivemind_log_no_endpoint(peer, status);
    return status == HM_OK ? NGX_OK : NGX_BUSY;
}

/* A TCP connection shows that the endpoint works. With UDP only an answer does. */
static void notify_peer(ngx_peer_connection_t *pc, void *data, ngx_uint_t type)
{
    const struct ngx_hivemind_peer *peer = data;
    if (type == NGX_STREAM_UPSTREAM_NOTIFY_CONNECT && pc->type == SOCK_STREAM) {
        hm_balance_answered(&ngx_hivemind_balance, &peer->target, &peer->tries, ngx_current_msec);
    }
}

static void free_peer(ngx_peer_connection_t *pc, void *data, ngx_uint_t state)
{
    const struct session *session = data;
    struct ngx_hivemind_peer *peer = data;
    if (!peer->is_in_flight) {
        return;
    }
    /* The end of a TCP session proves nothing: the endpoint may have failed since the session
     * began. */
    bool has_answered = pc->type == SOCK_DGRAM && session->s->upstream->received;
    enum hm_try_outcome outcome = HM_BALANCE_UNTRIED;
    if (state & NGX_PEER_FAILED) {
        outcome = ngx_hivemind_classify_connect_failure(peer);
    } else if (has_answered) {
        outcome = HM_BALANCE_ANSWERED;
    }
    ngx_hivemind_end_try(peer, outcome);
    pc->tries--;
}

static void watch_session(struct ngx_hivemind_peer *peer)
{
    bool is_connected = ((struct session *)peer)->s->upstream->connected;
    /* nginx reports refused datagrams only when the session ends, so end it now. */
    if (is_connected && peer->pc->type == SOCK_DGRAM && peer->pc->connection->read->error) {
        ngx_add_timer(peer->pc->connection->read, 0);
    }
    ngx_hivemind_check_attempt(peer, is_connected, is_connected);
}

/* TLS sessions are not reused with `proxy_ssl`. */
static ngx_int_t set_session(ngx_peer_connection_t *pc, void *data)
{
    return NGX_OK;
}

static void save_session(ngx_peer_connection_t *pc, void *data)
{
}

ngx_int_t ngx_hivemind_init_stream_peer(ngx_stream_session_t *s, ngx_stream_upstream_srv_conf_t *us)
{
    struct ngx_hivemind_stream_upstream *upstream =
        ngx_stream_conf_upstream_srv_conf(us, ngx_stream_hivemind_module);
    struct session *session = ngx_palloc(s->connection->pool, sizeof *session);
    ngx_peer_connection_t *pc = &s->upstream->peer;
    ngx_str_t value, tag, hash;
    if (session == NULL || ngx_stream_complex_value(s, &upstream->value, &value) != NGX_OK ||
        ngx_stream_complex_value(s, &upstream->tag, &tag) != NGX_OK ||
        ngx_stream_complex_value(s, &upstream->hash, &hash) != NGX_OK) {
        return NGX_ERROR;
    }
    *session = (struct session){
        .peer = {&upstream->common, pc, s->connection->pool, &us->host, watch_session, value},
        .s = s};
    (void)ngx_hivemind_set_target(&upstream->common, value, &session->peer.target);
    ngx_hivemind_set_selection(tag, hash, &session->peer.target);
    pc->data = session;
    pc->get = get_peer;
    pc->notify = notify_peer;
    pc->free = free_peer;
    pc->tries = HM_BALANCE_TRIES;
#if (NGX_SSL || NGX_COMPAT)
    pc->set_session = set_session;
    pc->save_session = save_session;
#endif
    return NGX_OK;
}
