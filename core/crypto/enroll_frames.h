/* The two kinds of datagram with which a machine exchanges a join token for the cluster key. No
 * I/O: the caller provides the random bytes.
 *
 * The request ("question") is always HM_ENROLL_FRAME_BYTES long, which prevents amplification:
 *
 *   0x71 | version 1 u8 | check (16) | fresh X25519 key (32) | signature (64) | length u16 | body
 *        | 0... | signature of the machine (64)
 *
 * `check` is a MAC over the fields up to the end of the body, keyed with the cluster key hash that
 * tokens contain. A request from an outsider therefore costs two hashes and gets no answer. The
 * token signs the fresh key and the body, which is a message request_enroll. The machine signs the
 * same bytes with the node key in the body, so nobody else can enroll that key. The body contains a
 * challenge from the leader's previous answer, so a recorded request cannot be used again.
 *
 * On the network, everything after the fresh key is encrypted (hm_enroll_crypt_request). All other
 * functions, and all signatures, use the plaintext frame.
 *
 * The answer:
 *
 *   0x72 | version 1 u8 | X25519 key of this answer (32) | sealed content | tag (16)
 *
 * Decryption needs the private half of the fresh key and the hash in the token. The content is
 *
 *   0 u8 | commitment to the cluster key (32) | public root key (32) | message enroll_answer, or
 *   1 u8 | cluster key (32)                   | public root key (32) | message enroll_answer
 *
 * The hash in the token pins both keys. Any member can send an answer, so an answer is authentic
 * only if a message `signature` follows, in which the root key signs it for this request. Both
 * X25519 keys are ephemeral, so a recorded answer cannot be decrypted even with the token. */
#pragma once

#include "core/crypto/root_key.h"
#include "core/crypto/token_text.h"

#define HM_ENROLL_FRAME_BYTES 1200u
#define HM_ENROLL_REQUEST     0x71u
#define HM_ENROLL_ANSWER      0x72u
#define HM_ENROLL_BODY_MAX    512u /* maximum size of a request's body */
/* Maximum size of the message in a reply, with its signature. */
#define HM_ENROLL_REPLY_MAX    1080u
#define HM_ENROLL_SECRET_BYTES 32
#define HM_ENROLL_CHECK_BYTES  16

/* The fields of a request that are needed to answer it. `check` identifies the request. */
struct hm_enroll_request {
    uint8_t check[HM_ENROLL_CHECK_BYTES];
    uint8_t fresh_key[32];
};

/* Encrypts a complete request in place, or decrypts a received request: ChaCha20 with `check` as a
 * synthetic IV. Authenticates nothing; hm_enroll_read verifies `check` after the decryption. */
void hm_enroll_crypt_request(const uint8_t key_hash[HM_TOKEN_HASH_BYTES],
                             uint8_t frame[HM_ENROLL_FRAME_BYTES]);

/* ---- the joining machine ---- */

/* Builds a request in `frame`. `secret` is random; the caller keeps it to open the answer, and
 * then wipes it. The body has at most HM_ENROLL_BODY_MAX bytes (asserted). */
void hm_enroll_build_request(const struct hm_token *token,
                             const uint8_t secret[HM_ENROLL_SECRET_BYTES], struct hm_bytes body,
                             uint8_t frame[HM_ENROLL_FRAME_BYTES]);
/* Signs a frame of hm_enroll_build_request with the node key that has this seed. */
void hm_enroll_prove(const uint8_t secret[HM_ENROLL_SECRET_BYTES],
                     uint8_t frame[HM_ENROLL_FRAME_BYTES]);
/* Opens the answer to `question`, the whole frame that hm_enroll_build_request made. Appends its
 * message and signature to `out`. `key` gets the public root key and, if `has_key`, the cluster
 * key. HM_BAD_BYTES: not an answer. HM_UNSEALED: the keys do not match the token, or the answer
 * belongs to another question. */
HM_MUST_USE enum hm_status hm_enroll_open(const struct hm_token *token,
                                          const uint8_t secret[HM_ENROLL_SECRET_BYTES],
                                          const uint8_t question[HM_ENROLL_FRAME_BYTES],
                                          struct hm_bytes frame, struct hm_key *key, bool *has_key,
                                          struct hm_buf *out);

/* Returns true if the root key in `key` signed the output of hm_enroll_open() for this request. */
HM_MUST_USE bool hm_enroll_is_authentic(const struct hm_key *key,
                                        const uint8_t question[HM_ENROLL_FRAME_BYTES],
                                        struct hm_bytes answer);

/* ---- the leader ---- */

/* The hash of a whole question, to which the signature of the answer is bound. */
struct hm_enroll_digest {
    uint8_t bytes[32];
};

struct hm_enroll_digest hm_enroll_digest_of(struct hm_bytes question);
/* Appends `answer`, an encoded enroll_answer, and the root key's signature of it to `out`. */
void hm_enroll_sign_answer(const struct hm_root_key *root, const struct hm_enroll_digest *question,
                           struct hm_bytes answer, struct hm_buf *out);

/* ---- the responding member ---- */

/* Returns true if the frame's first byte marks it as an enrollment request. */
static inline bool hm_enroll_is_request(struct hm_bytes frame)
{
    return frame.size > 0 && frame.data[0] == HM_ENROLL_REQUEST;
}
/* Verifies a request's MAC, which is cheap. Returns HM_BAD_BYTES if the frame is malformed, and
 * HM_UNSEALED if the sender has no token of this cluster. `body` points into the frame, and is
 * not yet trusted. */
HM_MUST_USE enum hm_status hm_enroll_read(const uint8_t key_hash[HM_TOKEN_HASH_BYTES],
                                          struct hm_bytes frame, struct hm_enroll_request *out,
                                          struct hm_bytes *body);
/* Replaces a message request_shown_token with the request_enroll that it contains, without
 * verifying the signatures. Returns false, with the message unchanged, if the message has
 * another kind or is malformed. */
bool hm_enroll_unwrap(struct hm_message *message, struct hm_arena *arena);
/* Returns true if the token with this public key (32 bytes) signed the frame, which
 * hm_enroll_read or hm_enroll_unwrap must have accepted. Takes about 100 us. */
HM_MUST_USE bool hm_enroll_is_signed(struct hm_bytes frame, struct hm_bytes public_key);
/* Returns true if the node key with this public key signed the frame. */
HM_MUST_USE bool hm_enroll_is_from_key(struct hm_bytes frame, struct hm_bytes public_key);
/* Appends an answer, which contains the cluster key only if `with_key` is true. `secret` is
 * random, and the caller wipes it. The message has at most HM_ENROLL_REPLY_MAX bytes (asserted).
 * Returns HM_BAD_BYTES, and appends nothing, if the request's fresh key is invalid. */
HM_MUST_USE enum hm_status hm_enroll_reply(const struct hm_key *key, bool with_key,
                                           const struct hm_enroll_request *question,
                                           const uint8_t secret[HM_ENROLL_SECRET_BYTES],
                                           struct hm_bytes message, struct hm_buf *out);
