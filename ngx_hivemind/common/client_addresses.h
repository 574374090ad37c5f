/* Tests the addresses of a client, as for allowlists, whose test logs a refusal. Only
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

/* Returns true if one client passes. `client` is NULL if a proxy hides the address. */
typedef bool ngx_hivemind_client_test(const ngx_connection_t *c, const void *context,
                                      const struct hm_addr *client);

/* Passes an address that the lists allow. The context is a struct ngx_hivemind_allowlists. */
ngx_hivemind_client_test ngx_hivemind_allows_client;

/* Tests a client that untrusted text names. The text need not be an address. */
bool ngx_hivemind_test_text(const ngx_connection_t *c, struct hm_bytes client,
                            ngx_hivemind_client_test *test, const void *context);
/* Returns true if every client in a comma-separated list passes the test. */
bool ngx_hivemind_test_list(const ngx_connection_t *c, ngx_str_t list,
                            ngx_hivemind_client_test *test, const void *context);
/* Returns true if both the peer and the PROXY protocol's source address pass the test. A Unix
 * socket is treated as loopback. */
bool ngx_hivemind_test_connection(const ngx_connection_t *c, ngx_hivemind_client_test *test,
                                  const void *context);

#pragma GCC visibility pop
