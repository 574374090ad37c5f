/* Opens the sockets of the DNS server, and explains errors. */
#pragma once

#include "core/base/ids.h"

/* The address need not be assigned to the machine yet. With port 0, the first socket gets a free
 * port, which is stored in `addr` for the other sockets. */

/* Opens a UDP socket with SO_REUSEPORT. The `first` socket binds without that option, so that it
 * fails instead of sharing the port with another process of the same user. On failure, returns
 * -1 with errno and a message in `error`, which may be NULL. */
int hm_dns_socket_udp(struct hm_addr *addr, bool first, struct hm_buf *error);
/* Makes the kernel reject further datagrams by connecting the socket to itself. Queued datagrams
 * can still be read and answered. */
void hm_dns_socket_refuse(int fd);
/* Opens a non-blocking, listening TCP socket. Fails like hm_dns_socket_udp. */
int hm_dns_socket_tcp(struct hm_addr *addr, struct hm_buf *error);
/* Opens a UDP socket that is bound to the address of `from` and connected to `to`. Returns -1 if
 * there is no route. */
int hm_dns_socket_connect_udp(const struct hm_addr *from, const struct hm_addr *to);
/* Selects a source address for `to` among the listen addresses `own`, ignoring ports: the
 * kernel's default source address if `own` includes it or has a wildcard, otherwise the first
 * address with a route. Returns false if there is none. */
bool hm_dns_socket_source(const struct hm_addr *own, size_t count, const struct hm_addr *to,
                          struct hm_addr *out);
