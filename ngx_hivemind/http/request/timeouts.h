/* The timeouts of single requests. nginx reads the timeouts from the location's settings after each
 * transfer, so such a request gets a copy of the settings. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#include <stdbool.h>

#pragma GCC visibility push(hidden)

/* The key `timeout` of a site. Zero-initialize for each upstream. */
struct ngx_http_hivemind_timeout {
    ngx_msec_t ms;                      /* 0: the location's timeouts apply */
    ngx_http_upstream_conf_t *replaced; /* the settings without the timeout, or NULL */
};

/* Sets the read and send timeouts of the request's upstream. Returns false if memory is exhausted.
 */
bool ngx_http_hivemind_set_timeouts(ngx_http_request_t *r, ngx_msec_t read_ms, ngx_msec_t send_ms);
/* Replaces `proxy_read_timeout` for an upgraded connection or an event stream. */
void ngx_http_hivemind_set_websocket_timeout(ngx_http_request_t *r, ngx_msec_t timeout);

/* For each try, call this function before TLS is selected, and the next function afterward, because
 * the requests of all sites share the settings for TLS. */
static inline void ngx_http_hivemind_restore_timeout(ngx_http_request_t *r,
                                                     struct ngx_http_hivemind_timeout *timeout)
{
    if (timeout->replaced) {
        r->upstream->conf = timeout->replaced;
        timeout->replaced = NULL;
    }
}

/* Returns false if memory is exhausted. */
static inline bool ngx_http_hivemind_apply_timeout(ngx_http_request_t *r,
                                                   struct ngx_http_hivemind_timeout *timeout)
{
    if (timeout->ms == 0) {
        return true;
    }
    timeout->replaced = r->upstream->conf;
    return ngx_http_hivemind_set_timeouts(r, timeout->ms, timeout->ms);
}

#pragma GCC visibility pop
