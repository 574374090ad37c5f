/* Test connections to other nodes: whether a node accepts them, has the same key, and receives
 * full-size packets. They do not need a running node on this machine. */
#pragma once

#include "core/crypto/seal.h"

enum hm_connection_result {
    HM_CONNECTION_ACCEPTED,  /* connected; without a key nothing more is known */
    HM_CONNECTION_GREETED,   /* connected, and the peer has the same key */
    HM_CONNECTION_OTHER_KEY, /* the peer closed the connection without an answer */
    HM_CONNECTION_REFUSED,   /* the machine answers, but nothing listens on the port */
    HM_CONNECTION_SILENT,    /* no answer at all */
    HM_CONNECTION_NO_ROUTE,
};

/* Tests whether an address accepts a TCP connection. */
enum hm_connection_result hm_connection_probe_run(const struct hm_addr *addr);
/* Like hm_connection_probe_run, but also exchanges preambles unless `key` is NULL. On
 * HM_CONNECTION_GREETED, sets `peer` to the ID that the node claims. */
enum hm_connection_result hm_connection_probe_identify(const struct hm_addr *addr,
                                                       const struct hm_key *key,
                                                       struct hm_id *peer);

/* Returns true if a node with this key receives packets of `mtu` bytes (0: this machine's
 * default size), or if that cannot be determined. */
bool hm_connection_probe_packet_size(const struct hm_addr *addr, const struct hm_key *key,
                                     uint32_t mtu);
