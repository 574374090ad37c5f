/* The HTTP module's configuration of a `server` or `location` block. Nothing is inherited. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

extern ngx_module_t ngx_http_hivemind_module;

struct ngx_http_hivemind_location {
    /* The directive `hivemind_implicit_default` of a server; NGX_CONF_UNSET means `on`. */
    ngx_flag_t implicit_default;
    /* The configured `client_max_body_size`; see ngx_http_hivemind_save_body_limit. */
    off_t body_bytes_max;
    /* This worker's copy of the location's proxy settings, for backends with TLS; NULL until a
     * request needs the copy. */
    ngx_http_upstream_conf_t *tls_settings;
};
