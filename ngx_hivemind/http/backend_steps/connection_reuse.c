#include "ngx_hivemind/http/backend_steps/connection_reuse.h"

#include "core/base/hash.h"
#include "ngx_hivemind/http/upstream/connection_auth.h"
#include "ngx_hivemind/http/upstream/idle_connections.h"
#include "ngx_hivemind/http/upstream/upstream_conf.h"

#define PROXY_AUTHENTICATION_REQUIRED 407

/* "keepalive" does not distinguish HTTP/1 from HTTP/2 (gRPC). With TLS, the SNI name selects the
 * site, and the location's settings determine verification and the client certificate. A connection
 * with NTLM or Negotiate credentials belongs to one client connection. */
uint64_t
ngx_http_hivemind_hash_connection_kind(const struct ngx_http_hivemind_upstream_request *request)
{
    ngx_http_request_t *r = request->r;
    uint64_t hash = (uintptr_t)r->upstream->create_request;
#if nginx_version >= 1029007 /* `keepalive` can be `local`, which the module's pool must respect \
                              */
    if (request->conf->idle) {
        hash ^= (uintptr_t)r->loc_conf << 16;
    }
#endif
    if (request->has_connection_auth) {
        const ngx_connection_t *client = r->connection;
        hash = hm_hash(hash, (struct hm_bytes){client->addr_text.data, client->addr_text.len});
        hash = hm_hash(hash,
                       (struct hm_bytes){(const uint8_t *)&client->number, sizeof client->number});
    }
#if (NGX_HTTP_SSL || NGX_COMPAT)
    const ngx_http_upstream_t *u = r->upstream;
    if (u->ssl) {
#if nginx_version >= 1021000
        ngx_http_complex_value_t *values[] = {u->conf->ssl_name, u->conf->ssl_certificate};
#else /* the client certificate has no variables, and is part of the TLS context */
        ngx_http_complex_value_t *values[] = {u->conf->ssl_name};
#endif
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

ngx_int_t ngx_http_hivemind_classify_connection(struct ngx_http_hivemind_upstream_request *request)
{
    request->line_end = ngx_http_hivemind_find_request_line_end(request->upstream);
    request->has_connection_auth =
        ngx_http_hivemind_has_connection_auth(request->r, request->line_end);
    request->peer.kind = ngx_http_hivemind_hash_connection_kind(request);
    return NGX_OK;
}

/* Keeps a connection with NTLM or Negotiate credentials alive only while the handshake continues.
 * The client may be a proxy that sends the requests of several users over one connection. */
static void free_authenticated_peer(ngx_peer_connection_t *pc, void *data, ngx_uint_t state)
{
    ngx_http_upstream_t *upstream = (void *)((char *)pc - offsetof(ngx_http_upstream_t, peer));
    ngx_uint_t status = upstream->headers_in.status_n;
    if (status != NGX_HTTP_UNAUTHORIZED && status != PROXY_AUTHENTICATION_REQUIRED) {
        upstream->keepalive = 0;
    }
    ngx_http_hivemind_get_upstream_conf(upstream->upstream)->outer_free_peer(pc, data, state);
}

void ngx_http_hivemind_limit_keepalive(ngx_peer_connection_t *pc,
                                       const struct ngx_http_hivemind_upstream_request *request)
{
    /* "keepalive" installs its handler after the steps, and saves the connection before ours runs.
     */
    if (pc->free != free_authenticated_peer) {
        request->conf->outer_free_peer = pc->free;
        pc->free = free_authenticated_peer;
    }
}

void ngx_http_hivemind_reclaim_connection(ngx_peer_connection_t *pc,
                                          struct ngx_http_hivemind_upstream_request *request)
{
    const unsigned cached = pc->cached;
    request->is_reclaiming = true;
    if (pc->get(pc, pc->data) == NGX_DONE) {
        ngx_http_hivemind_keep_idle(request->conf->idle, request->idle_key, pc);
    }
    request->is_reclaiming = false;
    pc->cached = cached;
}
