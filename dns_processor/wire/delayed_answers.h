/* Delayed answers: an update is answered by the node's thread, after it was committed, and not by
 * the thread that received it. */
#pragma once

#include "core/base/bytes.h"

#include <sys/socket.h>

#define HM_DNS_CONTROL_BYTES                                            \
    64u /* size of a control message with one in_pktinfo or in6_pktinfo \
         */

/* The destination of a delayed answer. */
struct hm_dns_return_path {
    struct hm_addr client;
    bool hides_private_names; /* the client may not resolve private names */
    bool tcp;
    /* UDP: the socket that received the query, and the control data that sets the source address of
     * the answer. */
    int fd;
    socklen_t to_size;
    struct sockaddr_storage to;
    size_t control_size;
    _Alignas(size_t) uint8_t control[HM_DNS_CONTROL_BYTES];
    /* TCP: the connection, which may be closed by then. */
    uint32_t slot;
    uint64_t connection;
};

struct hm_dns_tsig_keys;

/* Receives updates (RFC 2136), in any thread. */
struct hm_dns_updater {
    /* Writes a response to `out` (HM_DNS_UDP_MAX bytes) and returns its size. Returns 0 if the
     * message was copied for a delayed response. */
    size_t (*deliver)(struct hm_dns_updater *updater, const struct hm_dns_tsig_keys *keys,
                      const struct hm_dns_return_path *later, struct hm_bytes packet, uint8_t *out);
};
