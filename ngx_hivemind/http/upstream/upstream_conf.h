/* The HTTP module's configuration of an `upstream` block. */
#pragma once

#include "ngx_hivemind/common/upstream_directive.h"
#include "ngx_hivemind/http/request/module.h"
#include "ngx_hivemind/http/upstream/idle_connections.h"
#include "ngx_hivemind/routing/load_balancer.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

/* upstream { hivemind service=VALUE; } or vhost=VALUE */
struct ngx_http_hivemind_upstream_conf {
    struct ngx_hivemind_upstream common; /* first, because location_settings.c reads it */
    ngx_http_complex_value_t value;
    ngx_http_complex_value_t tag;
    ngx_http_complex_value_t hash;
    /* False after the configuration was read if another balancing method has replaced this
     * module's. */
    bool balances;
    bool is_routed; /* `router` selects the endpoints */
    struct hm_router router;
    ngx_http_complex_value_t client; /* the client's location, if it has variables */
    struct hm_bytes sticky;      /* the parameter sticky=, which overrides the services' settings */
    struct hm_bytes cookie_name; /* points into `sticky`; may be empty */
    ngx_int_t cookie_header;     /* index of the variable $http_cookie */
    /* Read timeout for WebSocket connections; 0: `proxy_read_timeout` applies. */
    ngx_msec_t websocket_timeout;
    bool closes_unresponsive; /* the parameter close=unresponsive */
    /* The handler that ngx_http_hivemind_limit_keepalive replaces, usually that of "keepalive". */
    ngx_event_free_peer_pt outer_free_peer;
    struct ngx_http_hivemind_idle_pool *idle; /* NULL: "keepalive" stores the connections itself */
};

/* NULL: the upstream has no block. */
static inline struct ngx_http_hivemind_upstream_conf *
ngx_http_hivemind_get_upstream_conf(const ngx_http_upstream_srv_conf_t *us)
{
    return us->srv_conf ? ngx_http_conf_upstream_srv_conf(us, ngx_http_hivemind_module) : NULL;
}
