/* Determines which cluster keys other nodes have loaded. A node answers a hello datagram
 * (core/crypto/peer_seal.h) only if it accepts the hello's key, and encrypts the answer with its
 * own first key. The probe works with every release, needs no running node on this machine, and
 * changes no state of the probed nodes. */
#pragma once

#include "core/crypto/seal.h"

enum hm_key_probe_result {
    HM_KEY_PROBE_SILENT,      /* the node is unreachable, or accepts neither key */
    HM_KEY_PROBE_SECOND_ONLY, /* the node accepts the second key, but not the first key */
    HM_KEY_PROBE_FIRST,       /* the node accepts the first key */
    /* The node encrypts with a third key, so its answer cannot be authenticated. */
    HM_KEY_PROBE_FOREIGN,
};

struct hm_key_probe {
    struct hm_id id;     /* set by the caller */
    struct hm_addr addr; /* set by the caller */
    enum hm_key_probe_result result;
    uint32_t sending_key_id; /* the key with which the node encrypts; 0 if the node is silent */
};

/* Probes `count` nodes with the one or two keys of `keys`, and stores the results in `probes`,
 * whose results must be zero. Returns when all nodes have accepted the first key, and otherwise
 * after about `wait_ms` plus 2 ms for each node. A node that cannot be probed stays silent. */
void hm_key_probe_run(struct hm_key_probe *probes, size_t count, const struct hm_key *keys,
                      uint32_t wait_ms);

/* Combines the first lines of two keys in `out`, which the caller wipes. */
void hm_key_probe_pair_keys(const struct hm_key *first, const struct hm_key *second,
                            struct hm_key *out);
