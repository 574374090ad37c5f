/* The socket of hivemind-lite. It is reconnected when the machine's address changes, for example
 * through DHCP. */
#pragma once

#include "core/base/ids.h"

struct lite_socket {
    int fd;              /* the socket; -1: none */
    struct hm_addr peer; /* the connected peer */
    int watch_fd; /* netlink socket that reports changed addresses of the machine; -1: none */
};

void lite_socket_close(struct lite_socket *own);
/* Returns true if the machine no longer has the socket's source address. A connected socket
 * keeps its source address, so a new socket is then required. */
bool lite_socket_has_moved(const struct lite_socket *own);
/* Connects the socket, so that it receives from this peer only, and reports an ICMP refusal as an
 * error. */
bool lite_socket_connect(struct lite_socket *own, const struct hm_addr *addr);
