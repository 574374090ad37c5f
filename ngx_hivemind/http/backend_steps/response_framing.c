#include "ngx_hivemind/http/backend_steps/response_framing.h"

#include "ngx_hivemind/http/backend_steps/substituted_files.h"

/* Applications log a bare reset as an error, so a regular end comes first. With TLS, that end is
 * nginx's closing alert. The reset leaves no socket in TIME_WAIT, so that frequent HEAD requests
 * use up no ports. */
static void prevent_reuse(ngx_http_upstream_t *upstream)
{
    const ngx_socket_t fd = upstream->peer.connection->fd;
    const struct linger reset = {.l_onoff = 1};
    upstream->keepalive = 0;
    upstream->headers_in.connection_close = 1; /* nginx computes `keepalive` from it again */
    if (!upstream->ssl) {
        (void)shutdown(fd, SHUT_WR);
    }
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
}

/* A plain 204 or 304 is harmless, and a metrics collector can send thousands each second. Gunicorn
 * frames no body of such a response, so its only sign is then the type. */
static bool may_send_forbidden_body(const ngx_http_upstream_t *upstream)
{
    const ngx_http_upstream_headers_in_t *response = &upstream->headers_in;
    if (ngx_http_hivemind_has_request_line(upstream, "HEAD ")) {
        return response->content_length_n != 0;
    }
    if (response->status_n != NGX_HTTP_NO_CONTENT && response->status_n != NGX_HTTP_NOT_MODIFIED) {
        return false;
    }
    if (response->content_length_n >= 0) {
        return response->content_length_n > 0;
    }
    return response->chunked || response->content_type;
}

static ngx_int_t check_header(struct ngx_http_hivemind_transport *transport)
{
    struct ngx_http_hivemind_upstream_request *request =
        (void *)((char *)transport - offsetof(typeof(*request), transport));
    ngx_http_request_t *r = request->r;
    ngx_http_upstream_t *upstream = r->upstream;
    const ngx_uint_t client_version = r->http_version;
    const bool was_reusable = upstream->keepalive;
    const ngx_int_t result = transport->process_header(r);
    if (result != NGX_OK) {
        return result;
    }
    if (r->cached) { /* the cache has replaced the response, and cannot judge the connection */
        upstream->keepalive = was_reusable;
        return NGX_OK;
    }
    /* nginx would pass these bytes on as HTTP/0.9. */
    if (upstream->headers_in.status_line.len == 0) {
        ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                      "hivemind: an instance of service \"%s\" sent no status line. The instance "
                      "does not use HTTP, or its previous response was longer than declared",
                      request->peer.target.service.text);
        r->http_version = client_version;
        upstream->state->status = NGX_HTTP_BAD_GATEWAY;
        request->outcome.lacks_status_line = true;
        return NGX_HTTP_UPSTREAM_INVALID_HEADER;
    }
    /* No other client can get a connection with credentials, and its handshake may use HEAD. */
    if (upstream->keepalive && !request->has_connection_auth && may_send_forbidden_body(upstream)) {
        prevent_reuse(upstream);
    }
    return ngx_http_hivemind_check_substituted_file(request);
}

ngx_int_t ngx_http_hivemind_watch_framing(struct ngx_http_hivemind_upstream_request *request)
{
    if (request->line_end) { /* the other protocols frame each response, or reuse no connection */
        request->transport.check_header = check_header;
    }
    return NGX_OK;
}
