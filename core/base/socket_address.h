/* Conversion between struct hm_addr and socket addresses. */
#pragma once

#include <hivemind/types.h>

#include <sys/socket.h>

/* Converts an address for a socket of `family` (AF_INET, AF_INET6, or 0 for the address's own
 * family). An IPv4 address is mapped for an IPv6 socket. Returns the length, or 0 if the socket
 * cannot use the address. */
socklen_t hm_socket_address(const struct hm_addr *addr, int family, struct sockaddr_storage *out);
/* Converts any struct sockaddr, and unmaps IPv4-mapped addresses. Returns an unset address for
 * NULL and for other families. */
struct hm_addr hm_socket_addr(const void *from);
/* Makes an IPv6 socket prefer a stable source address over a temporary one (RFC 8981), which
 * changes daily. Has no effect on other sockets. */
void hm_socket_prefer_lasting(int fd);
