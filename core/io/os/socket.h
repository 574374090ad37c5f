/* Sockets: their addresses, and pairs of a UDP socket and a TCP listener on one address and
 * port. */
#pragma once

#include "core/base/ids.h"
#include "core/base/socket_address.h"

/* Returns the address that a socket is bound to, or the zero address on failure. */
struct hm_addr hm_socket_name(int fd);

/* The address family that a socket can reach: 4, 6, or 0 for both (IPv6 with mapped IPv4
 * addresses). */
uint8_t hm_socket_family(int fd);

/* Two sockets on one address and port; non-blocking, closed on exec. */
struct hm_sockets {
    int udp;
    int tcp; /* the listening TCP socket */
    struct hm_addr addr;
};

/* Binds both sockets. Port 0 selects a port that is free for both. On failure, nothing stays
 * open and `error` has a message: HM_EXISTS if the port is in use, otherwise HM_IO. */
HM_MUST_USE enum hm_status hm_sockets_open(const struct hm_addr *addr, struct hm_sockets *out,
                                           struct hm_buf *error);
/* Takes ownership of two open sockets from systemd or nginx. Returns HM_BAD_ARGUMENT, with a
 * message in `error`, unless they are a UDP socket and a TCP listener on the same address and
 * port; the caller then still owns them. */
HM_MUST_USE enum hm_status hm_sockets_adopt(int udp, int tcp, struct hm_sockets *out,
                                            struct hm_buf *error);
void hm_sockets_close(struct hm_sockets *sockets);
/* Opens a non-blocking socket of this type and starts connecting. Returns -1 with errno on
 * failure. */
int hm_socket_connect(const struct hm_addr *addr, int type);
