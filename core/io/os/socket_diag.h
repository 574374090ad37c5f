/* Queries the sockets of this network namespace with sock_diag(7), which needs no privileges.
 * A request for a protocol that the kernel does not support makes the kernel run modprobe, so
 * callers with frequent requests check hm_socket_diag_is_supported once. */
#pragma once

#include "core/io/os/port_lookup.h"

#include <sys/types.h>

/* Selects sockets by protocol, state and local port. */
struct hm_socket_filter {
    bool tcp;                /* TCP instead of UDP */
    bool includes_connected; /* for UDP: also selects connected sockets */
    uint16_t port_min, port_max;
};

/* Receives one socket. Returns false if no further sockets are needed. */
typedef bool hm_socket_visitor(void *context, const struct hm_port_lookup_entry *entry);

/* Returns true if the kernel and the sandbox permit queries for TCP or for UDP. */
bool hm_socket_diag_is_supported(bool tcp);
/* Visits the selected sockets, IPv4 before IPv6. The duration grows with the number of TCP
 * listeners or UDP sockets, but not with the number of TCP connections. Returns false on failure,
 * possibly after visiting some sockets. */
bool hm_socket_diag_list(const struct hm_socket_filter *filter, hm_socket_visitor *visit,
                         void *context);
/* Receives the remote address and the owner of one socket. */
typedef void hm_connection_visitor(void *context, const struct hm_addr *peer, uid_t owner);
/* Visits the connecting and established TCP sockets, or the connected UDP sockets, whose remote
 * port is in the range. The duration grows with the number of all connections. Returns false on
 * failure, possibly after visiting some sockets. */
[[nodiscard]] bool hm_socket_diag_list_connections(bool tcp, uint16_t port_min, uint16_t port_max,
                                                   hm_connection_visitor *visit, void *context);
/* Returns true if the kernel would deliver a packet for `addr` to a listener. This hash table
 * lookup does not find sockets that are bound to an interface. `fd` is a NETLINK_SOCK_DIAG socket.
 * Returns false on failure. */
bool hm_socket_diag_has_listener(int fd, const struct hm_addr *addr, bool tcp);
