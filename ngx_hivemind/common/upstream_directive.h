/* The parameters of the directive `hivemind` that HTTP and stream upstreams share. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>

#pragma GCC visibility push(hidden)

/* upstream { hivemind service=NAME; } or vhost=NAME */
struct ngx_hivemind_upstream {
    /* Service or virtual host name, which may have variables; data is NULL if the upstream has
     * no such directive. */
    ngx_str_t name;
    bool by_vhost;
    /* The values of tag= and hash=, which may have variables; data is NULL if absent. */
    ngx_str_t tag;
    ngx_str_t hash;
    /* close=failing: close connections to endpoints that have failed or were deregistered. */
    bool closes_failing;
    ngx_uint_t max_fails;
    ngx_msec_t fail_timeout;
    ngx_msec_t wait;
};

/* The address of a placeholder server that is marked down, because nginx rejects empty
 * upstreams. */
extern ngx_addr_t ngx_hivemind_placeholder_addr;

/* Parses the directive's first argument. `has_method` is true if another balancing method
 * precedes the directive. Returns NGX_CONF_OK or an error, like a directive handler. */
char *ngx_hivemind_set_upstream(ngx_conf_t *cf, struct ngx_hivemind_upstream *upstream,
                                bool has_method);
/* Parses an argument that consists of `name`, including its equals sign, and a time. Returns false
 * for any other argument. */
bool ngx_hivemind_read_time(ngx_str_t argument, const char *name, ngx_msec_t *out);
/* Parses max_fails=, fail_timeout=, wait=, close=, tag= or hash=. The first two apply to every
 * endpoint, as in nginx's "server" directive. Returns false for any other argument. */
bool ngx_hivemind_set_parameter(struct ngx_hivemind_upstream *upstream, ngx_str_t argument);

#pragma GCC visibility pop
