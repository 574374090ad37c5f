/* The HTTP module's configuration of the `http` block, and of a `server` or `location` block. */
#pragma once

#include "ngx_hivemind/http/request/module.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#include <stdbool.h>

struct ngx_http_hivemind_main_settings {
    ngx_int_t id_index;                           /* of the variable $hivemind_request_id */
    ngx_int_t nginx_id_index;                     /* of $request_id */
    struct ngx_http_hivemind_log_file *log_files; /* a list of the request logs */
    const ngx_log_t *error_log; /* of the `http` block; nullptr: the top-level log applies */
    bool sets_body_buffer;      /* the `http` block has `client_body_buffer_size` */
};

/* No field is inherited, unless its comment says so. */
struct ngx_http_hivemind_location {
    /* The directive `hivemind_implicit_default` of a server; NGX_CONF_UNSET means `on`. */
    ngx_flag_t implicit_default;
    /* The directive `hivemind_site_rules` of a server; NGX_CONF_UNSET means `on`. */
    ngx_flag_t site_rules;
    /* Only for a server: one of its locations names an upstream with `hivemind`. */
    bool uses_cluster;
    /* Only for a server: the last upstream without `hivemind` that a location names, or NULL. */
    ngx_http_upstream_srv_conf_t *other_upstream;
    /* Only for a server: it is a guarded block (block_access.h). */
    bool is_guarded;
    /* Only for a server: it is the guarded block of a PHP application. */
    bool runs_php;
    /* Only for a server: its `ssl_certificate` is $hivemind_certificate. */
    bool uses_certificates;
    /* The configured `client_max_body_size`. nginx applies its limit before any handler of the
     * location runs, but a site can have a higher limit. If the location names an upstream with
     * `vhost=`, the module therefore removes nginx's limit, and enforces this value itself. */
    off_t body_bytes_max;
    /* This worker's copy of the location's proxy settings, for backends with TLS; NULL until a
     * request needs the copy. */
    ngx_http_upstream_conf_t *tls_settings;
    /* The block has or inherits the directive `hivemind_request_log`. */
    bool states_request_log;
    struct ngx_http_hivemind_log_file *request_log; /* nullptr: requests are not logged */
};

/* The module's handlers `create_main_conf`, `init_main_conf`, `create_loc_conf` and
 * `merge_loc_conf`. */
void *ngx_http_hivemind_create_main_settings(ngx_conf_t *cf);
char *ngx_http_hivemind_init_main_settings(ngx_conf_t *cf, void *data);
void *ngx_http_hivemind_create_location(ngx_conf_t *cf);
char *ngx_http_hivemind_merge_location(ngx_conf_t *cf, void *parent, void *child);

static inline struct ngx_http_hivemind_location *
ngx_http_hivemind_get_server_settings(const ngx_http_core_srv_conf_t *server)
{
    return ngx_http_get_module_loc_conf(server->ctx, ngx_http_hivemind_module);
}

static inline const struct ngx_http_hivemind_location *
ngx_http_hivemind_get_request_server(const ngx_http_request_t *r)
{
    return ngx_http_hivemind_get_server_settings(
        ngx_http_get_module_srv_conf(r, ngx_http_core_module));
}

/* Returns false if the request's server has `hivemind_site_rules off`. */
static inline bool ngx_http_hivemind_has_site_rules(const ngx_http_request_t *r)
{
    return ngx_http_hivemind_get_request_server(r)->site_rules != 0;
}

/* Returns the address of the server's `other_upstream`, or nullptr unless there is exactly one. */
const ngx_addr_t *ngx_http_hivemind_find_target(const struct ngx_http_hivemind_location *server);
/* Likewise, but also returns nullptr unless that address is a Unix socket. */
const ngx_addr_t *ngx_http_hivemind_find_socket(const struct ngx_http_hivemind_location *server);
