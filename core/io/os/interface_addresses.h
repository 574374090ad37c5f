/* Reads the addresses and routes of this machine from the kernel. Without libuv, so that
 * hivemind-lite can use it. */
#pragma once

#include "core/base/ids.h"

#define HM_ROUTE_LINK_ADDRS_MAX 256

/* An address of an interface that is up. */
struct hm_link_addr {
    struct hm_addr addr; /* an address of the interface, with port 0 */
    uint8_t prefix_bits; /* prefix length of its network */
    bool spare;       /* probably unreachable from other machines: link-local IPv4, no carrier, or a
                        bridge such as docker0 */
    bool is_virtual;  /* no physical device: a network of containers, virtual machines or a VPN */
    bool tunnel;      /* a point-to-point link, such as a VPN */
    bool is_floating; /* a virtual IP address: another machine may have it soon */
    bool is_transient; /* IPv6 only: temporary (RFC 8981), deprecated, or not usable yet */
    bool is_bridge;
    char interface[16];
};

/* Finds the source address (with port 0) of the route to `to`, without sending anything. Returns
 * false if there is no route. */
bool hm_route_source(const struct hm_addr *to, struct hm_addr *out);
/* Finds the source address of the default route for `family` 4 or 6. Returns false without one. */
bool hm_route_default_source(uint8_t family, struct hm_addr *out);
/* Returns true if this machine has the address. An IPv6 address is ignored until duplicate
 * address detection has finished. */
bool hm_route_is_own(const struct hm_addr *addr);
/* Lists up to HM_ROUTE_LINK_ADDRS_MAX addresses in interface order, omitting loopback and
 * link-local IPv6 addresses. Returns their number. To poll the list, use address_cache.h. */
size_t hm_route_link_addrs(struct hm_link_addr *out);
bool hm_route_is_link_local(const struct hm_addr *addr);

/* True if a host name means this machine, because it resolved to loopback, as with Debian's line
 * `127.0.1.1 HOSTNAME` in /etc/hosts. `localhost` means loopback itself. */
bool hm_route_is_own_hostname(const char *host, const struct hm_addr *found);

/* Opens a descriptor (rtnetlink(7)) that becomes readable when an address is added or removed. -1:
 * not available, so the caller must poll. */
int hm_route_watch(void);
/* Like hm_route_watch, but also reports changes of interfaces, such as a lost carrier. */
int hm_route_watch_interfaces(void);
/* Reads the pending notices, so that the descriptor is readable only after the next change. */
void hm_route_watch_read(int fd);
