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

/* The length of "HTTP/1.1 103". */
constexpr size_t STATUS_END = 12;

/* True for an interim response that nginx would mistake for the final response. nginx handles
 * status 101 itself, and from release 1.29.0 also status 103. */
static bool is_unsupported_interim(const u_char line[static STATUS_END])
{
    if (ngx_strncmp(line, "HTTP/1.", 7) != 0 || ngx_strncmp(line + 8, " 1", 2) != 0) {
        return false;
    }
    const ngx_int_t status = ngx_atoi((u_char *)line + 9, 3);
    return status != NGX_ERROR && status != NGX_HTTP_SWITCHING_PROTOCOLS &&
           (status != 103 || nginx_version < 1029000);
}

/* Returns the byte after the first empty line, or nullptr. As in nginx, a bare LF ends a line. */
static u_char *find_header_end(const ngx_buf_t *buffer)
{
    for (u_char *at = buffer->pos + STATUS_END; at < buffer->last; at++) {
        if (*at == LF && (at[-1] == LF || (at[-1] == CR && at[-2] == LF))) {
            return at + 1;
        }
    }
    return nullptr;
}

/* Deletes the interim responses at the start of the buffer, so that a cache does not store them.
 * Returns false if more bytes are needed to find the start of the final response. */
static bool drop_interim_responses(ngx_buf_t *buffer)
{
    for (;;) {
        const size_t size = (size_t)(buffer->last - buffer->pos);
        if (size < STATUS_END) {
            return ngx_memcmp(buffer->pos, "HTTP/1.", hm_min(size, (size_t)7)) != 0;
        }
        if (!is_unsupported_interim(buffer->pos)) {
            return true;
        }
        const u_char *end = find_header_end(buffer);
        if (!end) {
            return false;
        }
        const size_t rest = (size_t)(buffer->last - end);
        buffer->last = ngx_movemem(buffer->pos, end, rest);
    }
}

static ngx_int_t process_header(ngx_http_request_t *r);

/* The proxy module replaces its handler after the status line, and for each attempt. */
static void wrap_parser(struct ngx_http_hivemind_upstream_request *request)
{
    ngx_http_upstream_t *upstream = request->r->upstream;
    if (upstream->process_header != process_header) {
        request->process_header = upstream->process_header;
        upstream->process_header = process_header;
    }
}

static ngx_int_t process_header(ngx_http_request_t *r)
{
    struct ngx_http_hivemind_upstream_request *request = ngx_http_hivemind_find_upstream_request(r);
    ngx_http_upstream_t *upstream = r->upstream;
    if (!request->is_parsing_response && !r->cached && !drop_interim_responses(&upstream->buffer)) {
        return NGX_AGAIN;
    }
    request->is_parsing_response = true;
    const ngx_uint_t client_version = r->http_version;
    const bool was_reusable = upstream->keepalive;
    const ngx_int_t result = request->process_header(r);
    wrap_parser(request);
#ifdef NGX_HTTP_UPSTREAM_EARLY_HINTS
    if (result == NGX_HTTP_UPSTREAM_EARLY_HINTS) { /* another status line follows */
        request->is_parsing_response = false;
        upstream->state->status = 0; /* nginx would keep 103, which hides a final 500 */
    }
#endif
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

static ngx_int_t reinit_request(ngx_http_request_t *r)
{
    struct ngx_http_hivemind_upstream_request *request = ngx_http_hivemind_find_upstream_request(r);
    const ngx_int_t result = request->reinit_request(r);
    request->is_parsing_response = false;
    wrap_parser(request);
    return result;
}

ngx_int_t ngx_http_hivemind_watch_framing(struct ngx_http_hivemind_upstream_request *request)
{
    if (request->line_end) { /* the other protocols frame each response, or reuse no connection */
        ngx_http_upstream_t *upstream = request->r->upstream;
        request->reinit_request = upstream->reinit_request;
        upstream->reinit_request = reinit_request;
        wrap_parser(request);
    }
    return NGX_OK;
}
