#include "ngx_hivemind/http/upstream/upstream_request.h"

#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/http/request/module.h"

struct ngx_http_hivemind_upstream_request *
ngx_http_hivemind_enter_upstream(ngx_http_request_t *r, ngx_http_upstream_srv_conf_t *us)
{
    if (!ngx_http_hivemind_has_site_rules(r)) { /* `nginx -t` cannot evaluate a variable */
        ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                      "hivemind: a server with \"hivemind_site_rules off\" cannot use the upstream "
                      "\"%V\", which has \"hivemind\". Move the location to another server",
                      &us->host);
        return nullptr;
    }
    struct ngx_http_hivemind_upstream_conf *upstream =
        ngx_http_conf_upstream_srv_conf(us, ngx_http_hivemind_module);
    struct ngx_http_hivemind_upstream_request *request = ngx_pcalloc(r->pool, sizeof *request);
    if (request == NULL || !ngx_http_hivemind_begin_outcome(r, &request->outcome, &request->peer)) {
        return nullptr;
    }
    request->conf = upstream;
    request->r = r;
    request->upstream = r->upstream;
    struct ngx_hivemind_peer *peer = &request->peer;
    peer->conf = &upstream->common;
    peer->pc = &r->upstream->peer;
    peer->pool = r->pool;
    peer->group = &us->host;
    /* Otherwise `error_page ... =` would turn a failed `auth_request` into status 200. */
    if (r != r->main && r->header_only && !r->background) {
        r->error_page = 1;
    }
    return request;
}

struct ngx_http_hivemind_upstream_request *
ngx_http_hivemind_find_upstream_request(const ngx_http_request_t *r)
{
    const struct ngx_http_hivemind_outcome *outcome = ngx_http_hivemind_find_last_outcome(r);
    struct ngx_http_hivemind_upstream_request *request =
        outcome ? (struct ngx_http_hivemind_upstream_request *)outcome->peer : nullptr;
    return request && request->upstream == r->upstream ? request : nullptr;
}

u_char *ngx_http_hivemind_find_request_line_end(const ngx_http_upstream_t *u)
{
    if (!ngx_http_hivemind_uses_module(u, "proxy")) {
        return NULL;
    }
    const ngx_buf_t *head = u->request_bufs->buf;
    u_char *end = memchr(head->pos, '\r', head->last - head->pos);
    return end && end - head->pos > 8 && memcmp(end - 8, "HTTP/1.", 7) == 0 ? end : NULL;
}
