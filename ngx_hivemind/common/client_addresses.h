/* Compares the addresses of a client with allowlists. Each function logs a refusal. Only
 * ngx_hivemind.so has this code. */
#pragma once

#include "ngx_hivemind/routing/site_rules.h"

#include <ngx_config.h>
#include <ngx_core.h>

#pragma GCC visibility push(hidden)

/* The allowlists that a client must pass: those of a site or a service, or that of one route. */
struct ngx_hivemind_allowlists {
    const struct hm_site *site;
    const struct hm_declared_route *route; /* may be NULL */
    bool is_silent;    /* the caller logs a refusal; `site` may then be NULL beside a route */
    bool is_by_suffix; /* `route` covers the path only because of the path's suffix */
};

/* Returns true if `client` is an address that the lists allow. */
bool ngx_hivemind_allows_client(const ngx_connection_t *c, struct ngx_hivemind_allowlists lists,
                                struct hm_bytes client);
/* Returns true if the lists allow every address in a comma-separated list. */
bool ngx_hivemind_allows_all(const ngx_connection_t *c, struct ngx_hivemind_allowlists lists,
                             ngx_str_t list);
/* Returns true if the lists allow both the peer and the PROXY protocol's source address. A Unix
 * socket is treated as loopback. */
bool ngx_hivemind_admits_connection(const ngx_connection_t *c,
                                    struct ngx_hivemind_allowlists lists);

#pragma GCC visibility pop
