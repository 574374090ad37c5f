/* Signatures that prevent relaying nodes from modifying or forging data. A control node signs
 * each event that it publishes to the feeds, and a host signs each config that it pushes. The
 * signature is a message `signature` appended to the event's body or to the config. Signing
 * takes about 20 us, and verification 60 us. No I/O. */
#pragma once

#include "core/crypto/node_key.h"

/* Returns an event body or a pushed config without its signature. Returns malformed input
 * unchanged. */
struct hm_bytes hm_signature_strip(struct hm_bytes body);
/* Returns the key ID of the claimed signer without verifying it, or the zero ID if `body` is
 * unsigned. */
struct hm_id hm_signature_signer(struct hm_bytes body);
/* Returns the claimed signer's public key, which points into `body`, without verifying it. The
 * result is empty if `body` is unsigned. */
struct hm_bytes hm_signature_public_key(struct hm_bytes body);

/* Returns the event without its signature. The result points into `event`. */
struct hm_event hm_event_unsigned(const struct hm_event *event);
/* Returns a copy of the event with a signature over the cluster ID and all its fields. The new
 * body is stored in `body`. */
struct hm_event hm_event_sign(const struct hm_node_key *signer, uint64_t cluster,
                              const struct hm_event *event, struct hm_buf *body);
/* Returns true if the event's signature is valid for its claimed signer and this cluster. */
HM_MUST_USE bool hm_event_is_signed(const struct hm_event *event, uint64_t cluster);

/* Returns a copy of the state with a signature over the cluster ID, the host, the version and
 * the config. The new config is stored in `config`. */
struct hm_host_state hm_host_state_sign(const struct hm_node_key *signer, uint64_t cluster,
                                        const struct hm_host_state *state, struct hm_buf *config);
/* Returns true if the config's signature is valid for its claimed signer and this cluster. */
HM_MUST_USE bool hm_host_state_is_signed(const struct hm_host_state *state, uint64_t cluster);
