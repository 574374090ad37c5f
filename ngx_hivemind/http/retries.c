#include "ngx_hivemind/http/retries.h"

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
