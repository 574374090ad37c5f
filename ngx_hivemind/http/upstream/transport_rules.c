#include "ngx_hivemind/http/upstream/transport_rules.h"

#include "ngx_hivemind/http/request/module.h"

/* ---- interim responses ---- */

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

static struct ngx_http_hivemind_transport *find_transport(const ngx_http_request_t *r)
{
    struct ngx_http_hivemind_upstream_request *request = ngx_http_hivemind_find_upstream_request(r);
    return request ? &request->transport : ngx_http_get_module_ctx(r, ngx_http_hivemind_module);
}

static ngx_int_t process_header(ngx_http_request_t *r);

/* The proxy module replaces its handler after the status line, and for each attempt. */
static void wrap_parser(ngx_http_upstream_t *upstream,
                        struct ngx_http_hivemind_transport *transport)
{
    if (upstream->process_header != process_header) {
        transport->process_header = upstream->process_header;
        upstream->process_header = process_header;
    }
}

static ngx_int_t process_header(ngx_http_request_t *r)
{
    struct ngx_http_hivemind_transport *transport = find_transport(r);
    ngx_http_upstream_t *upstream = r->upstream;
    if (!transport->is_parsing_response && !r->cached &&
        !drop_interim_responses(&upstream->buffer)) {
        return NGX_AGAIN;
    }
    transport->is_parsing_response = true;
    const ngx_int_t result =
        transport->check_header ? transport->check_header(transport) : transport->process_header(r);
    wrap_parser(upstream, transport);
#ifdef NGX_HTTP_UPSTREAM_EARLY_HINTS
    if (result == NGX_HTTP_UPSTREAM_EARLY_HINTS) { /* another status line follows */
        transport->is_parsing_response = false;
        upstream->state->status = 0; /* nginx would keep 103, which hides a final 500 */
    }
#endif
    return result;
}

static ngx_int_t reinit_request(ngx_http_request_t *r)
{
    struct ngx_http_hivemind_transport *transport = find_transport(r);
    const ngx_int_t result = transport->reinit_request(r);
    transport->is_parsing_response = false;
    wrap_parser(r->upstream, transport);
    return result;
}

static void skip_interim_responses(ngx_http_upstream_t *upstream,
                                   struct ngx_http_hivemind_transport *transport)
{
    transport->reinit_request = upstream->reinit_request;
    upstream->reinit_request = reinit_request;
    wrap_parser(upstream, transport);
}

/* ---- incomplete uploads ---- */

/* After a regular end, an application such as Django would take the part that it has for the whole
 * body. */
static void reset_unfinished_request(const ngx_http_upstream_t *upstream, bool is_canceled)
{
    const bool has_response = upstream->state->header_time != (ngx_msec_t)-1;
    if (!has_response && (!upstream->request_body_sent || is_canceled)) {
        const struct linger reset = {.l_onoff = 1};
        (void)setsockopt(upstream->peer.connection->fd, SOL_SOCKET, SO_LINGER, &reset,
                         sizeof reset);
    }
}

/* ---- the rules ---- */

void ngx_http_hivemind_begin_transport(ngx_http_request_t *r,
                                       struct ngx_http_hivemind_transport *transport,
                                       bool is_http_1)
{
    if (is_http_1) {
        skip_interim_responses(r->upstream, transport);
    }
}

void ngx_http_hivemind_end_transport(const ngx_http_upstream_t *upstream, bool is_canceled)
{
    reset_unfinished_request(upstream, is_canceled);
}
