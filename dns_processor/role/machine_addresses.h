/* The addresses of this machine. */
#pragma once

#include "core/io/os/address_cache.h"

/* Lists the addresses of this machine's interfaces that are up, sorted, IPv4 first, each once, with
 * `port`. Omits link-local addresses, the interface `lo`, and bridges without a physical, bond or
 * VLAN port, unless they have the default route or the node's address `own`. Returns their number,
 * at most HM_ROUTE_LINK_ADDRS_MAX; the caller frees `out` with hm_free. */
size_t hm_dns_machine_addresses(const struct hm_link_list *machine, const struct hm_addr *own,
                                uint16_t port, struct hm_addr **out);
/* Finds the addresses at which other machines reach the DNS server of a node with the address
 * `own`. They are sorted, unique, and have no port. Returns their number; the caller frees `out`
 * with hm_free.
 * - A wildcard in `listen` expands to the machine's addresses, except temporary addresses
 *  (RFC 8981) and bridges such as docker0.
 * - If `configured` is set, `listen` comes from the configuration, and its addresses are
 *   included
 *  even if currently unassigned (DHCP, VRRP). Otherwise they are filtered as for a wildcard.
 * - 127.0.0.1 is included only if `own` is also a loopback address.
 * - Resolvers use port 53, so if the server listens there, other ports are omitted. */
size_t hm_dns_reachable_addresses(const struct hm_link_list *machine, const struct hm_addr *listen,
                                  size_t count, bool configured, const struct hm_addr *own,
                                  struct hm_addr **out);
/* Returns true if the machine has this address now, on any interface: anycast addresses are
 * usually on `lo`. Always true for loopback addresses and the wildcard. */
bool hm_dns_machine_has(const struct hm_addr *addr);
