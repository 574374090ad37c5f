/* The addresses of the cluster's machines. A guarded block (protocol/service_blocks.h) admits this
 * machine and the nginx members, and an undeclared private name also admits the hosts. Each of the
 * two lists is a route of the table, so that it survives a restart. */
#pragma once

#include "core/io/os/interface_addresses.h"
#include "core/state/state.h"
#include "ngx_hivemind/routing/table/table.h"

/* The kind of the routes. Release 2.1 would stop reading the saved table at a new kind. The routing
 * table holds no certificates, so their kind is free there, and nothing lists its routes. */
#define HM_ROUTE_PEERS HM_ROUTE_CERTIFICATE

/* Returns the key of the route with this machine and the nginx members. */
struct hm_route_key hm_admitted_peers_key(void);

/* Appends the route to `out`, or nothing if the cluster has no nginx member. A failed member may
 * still serve clients, so its address stays until the member is forgotten or revoked. `links` has
 * the addresses of this machine. */
void hm_admitted_peers_put(struct hm_buf *out, const struct hm_view *view,
                           const struct hm_link_addr *links, size_t link_count);

/* Returns true if the table lists the IP address of `peer`; false also if the table cannot be read.
 */
[[nodiscard]] bool hm_admitted_peers_contain(const struct hm_table *table,
                                             const struct hm_addr *peer);

/* Likewise for the route with the member addresses of the hosts. The route omits private addresses,
 * which need no exception, and failed hosts, whose addresses may have new owners. */
struct hm_route_key hm_public_hosts_key();
void hm_public_hosts_put(struct hm_buf *out, const struct hm_view *view);
[[nodiscard]] bool hm_public_hosts_contain(const struct hm_table *table,
                                           const struct hm_addr *peer);
