/* The idle backend connections of an upstream that many services share. nginx's `keepalive` module
 * decides whether a connection may be kept, and this pool then stores the connection by its
 * address. docs/internals/nginx-processes.md lists what the pool assumes about nginx. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

struct ngx_http_hivemind_idle_pool;

/* Describes the attempt that uses a connection. */
struct ngx_http_hivemind_idle_key {
    uint64_t address; /* hash of the address, without the kind of the connection */
    uint64_t service; /* hash of the service's name */
    /* The generation of the routing table that has given the address; 0: unknown. */
    uint64_t generation;
};

/* Sets `out` to a pool with the settings of the upstream's `keepalive`, which the configuration
 * owns, or to NULL if the upstream keeps no connections. Call after nginx has initialized the
 * upstream. Returns false if memory is exhausted. */
[[nodiscard]] bool ngx_http_hivemind_create_idle_pool(ngx_conf_t *cf,
                                                      const ngx_http_upstream_srv_conf_t *us,
                                                      struct ngx_http_hivemind_idle_pool **out);
/* Gives `pc` an idle connection to its socket address. Returns false if there is none. */
[[nodiscard]] bool ngx_http_hivemind_take_idle(struct ngx_http_hivemind_idle_pool *pool,
                                               struct ngx_http_hivemind_idle_key key,
                                               ngx_peer_connection_t *pc);
/* Takes the connection of `pc`, which `keepalive` has accepted. The pool can close the connection
 * at any time. */
void ngx_http_hivemind_keep_idle(struct ngx_http_hivemind_idle_pool *pool,
                                 struct ngx_http_hivemind_idle_key key, ngx_peer_connection_t *pc);

#pragma GCC visibility pop
