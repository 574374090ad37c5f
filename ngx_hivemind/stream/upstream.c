/* The stream module: TCP and UDP upstreams whose servers are the endpoints of a service. It is a
 * separate shared object because it depends on nginx's stream module, which may not be loaded.
 * It reads the routing table of ngx_hivemind.so. */
#include "ngx_hivemind/common/attempts.h"
#include "ngx_hivemind/ngx_hivemind_build.h"

#include <ngx_stream.h>

struct upstream_conf {
    struct ngx_hivemind_upstream common;
    ngx_stream_complex_value_t value;
    ngx_stream_complex_value_t tag;
    ngx_stream_complex_value_t hash;
};

struct session {
    /* Must be the first field, so that the pointers are interchangeable. */
    struct ngx_hivemind_peer peer;
    const ngx_stream_session_t *s;
};

ngx_module_t ngx_stream_hivemind_module;

static void *create_srv_conf(ngx_conf_t *cf)
{
    return ngx_pcalloc(cf->pool, sizeof(struct upstream_conf));
}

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

static ngx_int_t init_peer(ngx_stream_session_t *s, ngx_stream_upstream_srv_conf_t *us)
{
    struct upstream_conf *upstream =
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

/* Its only server, which is down, is left to round robin: `zone` copies it. */
static ngx_int_t init_upstream(ngx_conf_t *cf, ngx_stream_upstream_srv_conf_t *us)
{
    ngx_int_t result = ngx_stream_upstream_init_round_robin(cf, us);
    us->peer.init = init_peer;
    return result;
}

/* An absent parameter leaves `out` zeroed, which evaluates to an empty value. */
static bool compile_value(ngx_conf_t *cf, ngx_str_t *text, ngx_stream_complex_value_t *out)
{
    ngx_stream_compile_complex_value_t compile = {.cf = cf, .value = text, .complex_value = out};
    return text->data == NULL || ngx_stream_compile_complex_value(&compile) == NGX_OK;
}

static char *set_upstream(ngx_conf_t *cf, ngx_command_t *command, void *data)
{
    struct upstream_conf *upstream = data;
    ngx_stream_upstream_srv_conf_t *us =
        ngx_stream_conf_get_module_srv_conf(cf, ngx_stream_upstream_module);
    char *result = ngx_hivemind_set_upstream(cf, &upstream->common, us->peer.init_upstream);
    if (result != NGX_CONF_OK) {
        return result;
    }
    for (ngx_uint_t i = 2; i < cf->args->nelts; i++) {
        ngx_str_t *parameter = (ngx_str_t *)cf->args->elts + i;
        if (!ngx_hivemind_set_parameter(&upstream->common, *parameter) || upstream->common.wait) {
            ngx_conf_log_error(NGX_LOG_EMERG, cf, 0,
                               "\"hivemind\" in a \"stream\" upstream accepts the parameters "
                               "tag=TAG (at most 63 bytes), hash=$VARIABLE, close=failing, "
                               "max_fails=NUMBER and fail_timeout=TIME, not \"%V\"",
                               parameter);
            return NGX_CONF_ERROR;
        }
    }
    ngx_stream_upstream_server_t *server = ngx_array_push(us->servers);
    if (!compile_value(cf, &upstream->common.name, &upstream->value) ||
        !compile_value(cf, &upstream->common.tag, &upstream->tag) ||
        !compile_value(cf, &upstream->common.hash, &upstream->hash) || server == NULL) {
        return NGX_CONF_ERROR;
    }
    *server = (ngx_stream_upstream_server_t){.name = ngx_hivemind_placeholder_addr.name,
                                             .addrs = &ngx_hivemind_placeholder_addr,
                                             .naddrs = 1,
                                             .weight = 1,
                                             .down = 1};
    us->peer.init_upstream = init_upstream;
    return NGX_CONF_OK;
}

/* Checks that both shared objects are from the same build, because they share memory layouts. A
 * reload keeps a loaded object even if its file was replaced. */
static ngx_int_t check_build(ngx_conf_t *cf)
{
    if (ngx_hivemind_build && strcmp(ngx_hivemind_build, NGX_HIVEMIND_BUILD) == 0) {
        return NGX_OK;
    }
    ngx_conf_log_error(NGX_LOG_EMERG, cf, 0,
                       "ngx_stream_hivemind.so (build " NGX_HIVEMIND_BUILD
                       ") does not match ngx_hivemind.so (%s): install both modules from the same "
                       "build, and restart nginx",
                       ngx_hivemind_build ? ngx_hivemind_build : "an older release");
    return NGX_ERROR;
}

/* Rejects "server" directives, which would be ignored, and a balancing method that replaced
 * ours. */
static ngx_int_t check_upstreams(ngx_conf_t *cf)
{
    const ngx_stream_upstream_main_conf_t *main =
        ngx_stream_conf_get_module_main_conf(cf, ngx_stream_upstream_module);
    for (ngx_uint_t i = 0; i < main->upstreams.nelts; i++) {
        const ngx_stream_upstream_srv_conf_t *us = ((void **)main->upstreams.elts)[i];
        const struct upstream_conf *upstream =
            us->srv_conf ? ngx_stream_conf_upstream_srv_conf(us, ngx_stream_hivemind_module) : NULL;
        if (upstream && upstream->common.name.data &&
            (us->peer.init != init_peer || us->servers->nelts != 1)) {
            ngx_log_error(NGX_LOG_EMERG, cf->log, 0,
                          "upstream \"%V\" gets its servers from the cluster: remove \"server\" "
                          "and other load balancing methods (least_conn, hash, random) in %s:%ui",
                          &us->host, us->file_name, us->line);
            return NGX_ERROR;
        }
    }
    return NGX_OK;
}

static ngx_command_t commands[] = {
    {ngx_string("hivemind"), NGX_STREAM_UPS_CONF | NGX_CONF_1MORE, set_upstream,
     NGX_STREAM_SRV_CONF_OFFSET, 0, NULL},
    ngx_null_command,
};

static ngx_stream_module_t context = {
    .preconfiguration = check_build,
    .postconfiguration = check_upstreams,
    .create_srv_conf = create_srv_conf,
};

ngx_module_t ngx_stream_hivemind_module = {NGX_MODULE_V1, &context, commands, NGX_STREAM_MODULE,
                                           .init_process = ngx_hivemind_init_worker};
