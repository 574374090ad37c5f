/* Determines how this machine reaches the nodes in `join`: their addresses, the source address
 * of the route to each, and which of them accept connections. */
#pragma once

#include "core/io/daemon/address_selection.h"
#include "core/io/os/resolver.h"

struct hm_join_routes;

/* Copies `join`; the first hm_join_routes_refresh resolves its names. The loop calls `changed` when
 * new results are available. */
struct hm_join_routes *hm_join_routes_new(uv_loop_t *loop, const char *const *join, size_t count,
                                          uint16_t port_default, void (*changed)(void *user),
                                          void *user);
/* Resolves the names again. If the routes have several source addresses, as with IPv4 and IPv6,
 * also tests each target with a TCP connection that sends no data. */
void hm_join_routes_refresh(struct hm_join_routes *routes);
/* Lists the current routes, at most HM_RESOLVER_ADDRS_MAX, and returns their number. */
size_t hm_join_routes_list(const struct hm_join_routes *routes, struct hm_join_route *out);
/* Returns true until the first name lookup has finished. */
bool hm_join_routes_pending(const struct hm_join_routes *routes);
/* Returns true if `join` is not empty and has only loopback addresses, as in a test cluster. */
bool hm_join_routes_on_loopback(const char *const *join, size_t count);
/* The loop must keep running until pending lookups have finished. Accepts NULL. */
void hm_join_routes_free(struct hm_join_routes *routes);
