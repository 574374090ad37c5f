/* The handshake by which both ends of a stream prove their keys: signed Diffie-Hellman (X25519,
 * RFC 7748) within the handshake of seal.h. No I/O: the caller provides random bytes.
 *
 * The connecting node marks its preamble: the field of the cluster, which no release reads, has a
 * hash of the random bytes under the cluster key. A node that has a key answers such a preamble
 * with a greeting of version 3, which ends in a proof:
 *
 *   public key (32) | fresh X25519 key (32) | signature (64)
 *
 * The first frame of the connecting node then has its id and a proof behind the cluster. Each
 * signature covers all that was sent before it. The key of all further frames is BLAKE2b(key of the
 * first frame, X25519 secret | all that was sent). With signatures alone, a member between the two
 * could pass them on and continue in their name, as every member can compute the first key. */
#pragma once

#include "core/wire/node_key.h"

#define HM_PROOF_BYTES           (2 * HM_PUBLIC_KEY_BYTES + HM_SIGNATURE_BYTES)
#define HM_SIGNED_GREETING_BYTES (HM_GREETING_BYTES + HM_PROOF_BYTES)
#define HM_HELLO_BYTES           (16 + HM_PROOF_BYTES)

/* What the accepting node keeps until the first frame; to be wiped. */
struct hm_handshake {
    uint8_t secret[HM_KEY_BYTES]; /* of the fresh key */
    uint8_t sent[HM_PREAMBLE_BYTES + HM_SIGNED_GREETING_BYTES + HM_HELLO_BYTES];
    uint8_t peer_key[HM_PUBLIC_KEY_BYTES]; /* of the other end, once its proof was checked */
};

void hm_preamble_mark(const struct hm_key *key, uint8_t preamble[HM_PREAMBLE_BYTES]);
bool hm_preamble_is_marked(const struct hm_key *key, const uint8_t preamble[HM_PREAMBLE_BYTES]);

/* The accepting node adds its proof to a greeting of hm_greeting_make. `handshake->secret` has
 * random bytes. */
void hm_greeting_sign(struct hm_handshake *handshake, const struct hm_node_key *own,
                      const uint8_t preamble[HM_PREAMBLE_BYTES],
                      uint8_t greeting[HM_SIGNED_GREETING_BYTES]);
/* The connecting node checks that proof, and makes `hello` for its first frame. `handshake->secret`
 * has random bytes. `next` is the seal of that frame, and becomes that of the further ones. `peer`
 * gets the key id of the accepting node. False: the proof is wrong. */
HM_MUST_USE bool hm_hello_make(struct hm_handshake *handshake, const struct hm_node_key *own,
                               const struct hm_id *self, const uint8_t preamble[HM_PREAMBLE_BYTES],
                               const uint8_t greeting[HM_SIGNED_GREETING_BYTES],
                               uint8_t hello[HM_HELLO_BYTES], struct hm_stream_seal *next,
                               struct hm_id *peer);
/* The accepting node checks the hello, with `next` and `peer` as above. */
HM_MUST_USE bool hm_hello_read(struct hm_handshake *handshake, struct hm_bytes hello,
                               struct hm_stream_seal *next, struct hm_id *peer);
