/* Signatures of what others pass on, so that they cannot change it or make it
 * up: a control node signs each event that it gives to the feeds, and a host each config that it
 * pushes. The signature is a message `signature` behind the event's own message, in its body, or
 * behind the config. Signing takes some 20 us, checking 60 us. No I/O. */
#pragma once

#include "core/wire/node_key.h"

/* The first message of an event's body or a pushed config; all of it, if that is malformed. */
struct hm_bytes hm_signature_cut(struct hm_bytes body);
/* The key id of the signer that such a body names, unchecked; none: it has no signature. */
struct hm_id hm_signature_signer(struct hm_bytes body);
/* The signer's public key, unchecked, as a view into `body`; empty: it has no signature. */
struct hm_bytes hm_signature_public_key(struct hm_bytes body);

/* The event without its signature; it points into `event`. */
struct hm_event hm_event_unsigned(const struct hm_event *event);
/* The event with a signature of the cluster and all its fields. Its body is in `body`. */
struct hm_event hm_event_sign(const struct hm_node_key *signer, uint64_t cluster,
                              const struct hm_event *event, struct hm_buf *body);
/* Has the signer that it names signed it, in this cluster? */
HM_MUST_USE bool hm_event_is_signed(const struct hm_event *event, uint64_t cluster);

/* The state with a signature of the cluster id and of its host, version and config. Its config is
 * in `config`. */
struct hm_host_state hm_host_state_sign(const struct hm_node_key *signer, uint64_t cluster,
                                        const struct hm_host_state *state, struct hm_buf *config);
/* Has the signer that it names signed it? */
HM_MUST_USE bool hm_host_state_is_signed(const struct hm_host_state *state, uint64_t cluster);
