/* The handshake that authenticates the node keys of both ends of a stream: signed Diffie-Hellman
 * (X25519, RFC 7748) inside the handshake of seal.h. No I/O: the caller provides random bytes.
 *
 * The connecting node marks its preamble: the otherwise unused cluster field contains a hash of the
 * random bytes, keyed with the cluster key. The accepting node answers a marked preamble with a
 * greeting of version 3, which ends with a proof:
 *
 *   public key (32) | fresh X25519 key (32) | signature (64)
 *
 * The connecting node's first frame contains its cluster ID, its node ID and its proof. Each
 * signature covers the transcript up to that point. The key of all later frames is BLAKE2b(key of
 * the first frame, X25519 secret | transcript). Without this key exchange, a member in the middle
 * could relay the signatures and take over the stream, because any member can derive the first
 * key. */
#pragma once

#include "core/crypto/node_key.h"

#define HM_PROOF_BYTES           (2 * HM_PUBLIC_KEY_BYTES + HM_SIGNATURE_BYTES)
#define HM_SIGNED_GREETING_BYTES (HM_GREETING_BYTES + HM_PROOF_BYTES)
#define HM_HELLO_BYTES           (16 + HM_PROOF_BYTES)

/* The handshake state, kept until the first frame. The caller wipes it. */
struct hm_handshake {
    uint8_t secret[HM_KEY_BYTES]; /* the ephemeral X25519 private key */
    uint8_t sent[HM_PREAMBLE_BYTES + HM_SIGNED_GREETING_BYTES + HM_HELLO_BYTES];
    uint8_t
        peer_key[HM_PUBLIC_KEY_BYTES]; /* public key of the other end, once its proof was checked */
};

void hm_preamble_mark(const struct hm_key *key, uint8_t preamble[HM_PREAMBLE_BYTES]);
bool hm_preamble_is_marked(const struct hm_key *key, const uint8_t preamble[HM_PREAMBLE_BYTES]);

/* The accepting node adds its proof to a greeting of hm_greeting_make. `handshake->secret` has
 * random bytes. */
void hm_greeting_sign(struct hm_handshake *handshake, const struct hm_node_key *own,
                      const uint8_t preamble[HM_PREAMBLE_BYTES],
                      uint8_t greeting[HM_SIGNED_GREETING_BYTES]);
/* Verifies the accepting node's proof, and builds `hello` for the connecting node's first frame.
 * `handshake->secret` must be random. `next` is the first frame's seal on entry, and the seal
 * for later frames on return. `peer` receives the accepting node's key ID. Returns false if the
 * proof is invalid. */
HM_MUST_USE bool hm_hello_make(struct hm_handshake *handshake, const struct hm_node_key *own,
                               const struct hm_id *self, const uint8_t preamble[HM_PREAMBLE_BYTES],
                               const uint8_t greeting[HM_SIGNED_GREETING_BYTES],
                               uint8_t hello[HM_HELLO_BYTES], struct hm_stream_seal *next,
                               struct hm_id *peer);
/* Verifies the hello at the accepting node. `next` and `peer` are as for hm_hello_make. */
HM_MUST_USE bool hm_hello_read(struct hm_handshake *handshake, struct hm_bytes hello,
                               struct hm_stream_seal *next, struct hm_id *peer);
