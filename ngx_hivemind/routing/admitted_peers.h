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
[[nodiscard]] bool hm_public_hosts_contain(const struct hm_table *table,
                                           const struct hm_addr *peer);

/* The list from which that route is written. nullptr is valid, and makes the next update read all
 * members. */
struct hm_public_hosts;
/* Notes that a member has changed. `member` has the bytes of its id; otherwise any may have. */
void hm_public_hosts_note_change(struct hm_public_hosts **hosts, struct hm_bytes member);
/* Reads the changed members. Returns true if the route may have changed. */
[[nodiscard]] bool hm_public_hosts_update(struct hm_public_hosts **hosts,
                                          const struct hm_view *view);
/* Appends the route to `out`, or nothing if the updated list is empty. */
void hm_public_hosts_put(struct hm_buf *out, const struct hm_public_hosts *hosts);
/* Frees the list, and sets `*hosts` to nullptr. */
void hm_public_hosts_free(struct hm_public_hosts **hosts);
