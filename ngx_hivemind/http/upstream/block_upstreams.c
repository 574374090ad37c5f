#include "ngx_hivemind/http/upstream/block_upstreams.h"

#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/http/upstream/transport_rules.h"
#include "ngx_hivemind/http/upstream/upstream_request.h"

static void free_peer(ngx_peer_connection_t *pc, void *data, ngx_uint_t state)
{
    const ngx_http_upstream_t *upstream =
        (void *)((char *)pc - offsetof(ngx_http_upstream_t, peer));
    if (pc->connection && upstream->request_sent) {
        ngx_http_hivemind_end_transport(upstream, false);
    }
    ngx_http_upstream_free_round_robin_peer(pc, data, state);
}

/* A Unix socket has no reset, which would tell the application that an upload is incomplete. Its
 * block therefore stores the whole body first, and sends all of it even if the proxy gives up. A
 * body without a file fits into the socket's buffer. */
static void complete_upload(ngx_http_request_t *r)
{
    if (r->request_body && r->request_body->temp_file) {
        r->read_event_handler = ngx_http_block_reading;
        r->write_event_handler = ngx_http_request_empty_handler;
    }
}

/* nginx shares an upstream between all servers that name its address. */
static ngx_int_t init_peer(ngx_http_request_t *r, ngx_http_upstream_srv_conf_t *us)
{
    if (ngx_http_upstream_init_round_robin_peer(r, us) != NGX_OK) {
        return NGX_ERROR;
    }
    const struct ngx_http_hivemind_location *server = ngx_http_hivemind_get_request_server(r);
    if (!server->is_guarded) {
        return NGX_OK;
    }
    struct ngx_http_hivemind_transport *transport = ngx_pcalloc(r->pool, sizeof *transport);
    if (transport == nullptr) {
        return NGX_ERROR;
    }
    ngx_http_set_ctx(r, transport, ngx_http_hivemind_module);
    ngx_http_hivemind_begin_transport(r, transport,
                                      ngx_http_hivemind_find_request_line_end(r->upstream));
    r->upstream->peer.free = free_peer;
    if (ngx_http_hivemind_find_socket(server)) {
        complete_upload(r);
    }
    return NGX_OK;
}

void ngx_http_hivemind_adopt_block_upstreams(const ngx_http_core_main_conf_t *core)
{
    HM_EACH((ngx_http_core_srv_conf_t **)core->servers.elts, core->servers.nelts, server) {
        const struct ngx_http_hivemind_location *settings =
            ngx_http_hivemind_get_server_settings(*server);
        ngx_http_upstream_srv_conf_t *upstream = settings->other_upstream;
        if (settings->is_guarded && upstream &&
            upstream->peer.init == ngx_http_upstream_init_round_robin_peer) {
            upstream->peer.init = init_peer;
        }
    }
}
