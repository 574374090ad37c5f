#include "ngx_hivemind/http/request/timeouts.h"

bool ngx_http_hivemind_set_timeouts(ngx_http_request_t *r, ngx_msec_t read_ms, ngx_msec_t send_ms)
{
    ngx_http_upstream_conf_t *copy = ngx_palloc(r->pool, sizeof *copy);
    if (copy == NULL) {
        return false;
    }
    *copy = *r->upstream->conf;
    copy->read_timeout = read_ms;
    copy->send_timeout = send_ms;
    r->upstream->conf = copy;
    return true;
}

void ngx_http_hivemind_set_websocket_timeout(ngx_http_request_t *r, ngx_msec_t timeout)
{
    const ngx_http_upstream_t *upstream = r->upstream;
    if (ngx_http_hivemind_set_timeouts(r, timeout, upstream->conf->send_timeout) &&
        upstream->peer.connection->read->timer_set) {
        ngx_add_timer(upstream->peer.connection->read, timeout);
    }
}
