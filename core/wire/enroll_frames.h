/* The two datagrams by which a machine with a join token gets the cluster key. Pure: whoever sends
 * them brings the random bytes.
 *
 * The question, always HM_ENROLL_FRAME_BYTES long, so that no answer is longer than what asked for
 * it:
 *
 *   0x71 | version 1 u8 | check (16) | fresh X25519 key (32) | signature (64) | length u16 | body
 *        | 0... | signature of the machine (64)
 *
 * `check` is a hash of all that follows it, under the hash of the cluster key that tokens have: a
 * stranger's question costs a node that one hash, and gets no answer. The signature is the token's,
 * over the fresh key and the body, which is a message request_enroll. The machine signs the same
 * with the node key that the body names, so nobody else can enroll that key.
 *
 * The answer:
 *
 *   0x72 | version 1 u8 | X25519 key of this answer (32) | sealed content | tag (16)
 *
 * It opens with the secret half of the fresh key and the hash in the token. The content is
 *
 *   0 u8 | commitment to the cluster key (32) | public root key (32) | message enroll_answer, or
 *   1 u8 | cluster key (32)                   | public root key (32) | message enroll_answer
 *
 * The hash in the token pins both keys. Any member can send an answer, so the answer is authentic
 * only if a message `signature` follows, by which the root key signs it for this question. Neither
 * end keeps a secret half: a recording together with the token opens nothing. */
#pragma once

#include "core/wire/root_key.h"
#include "core/wire/token_text.h"

#define HM_ENROLL_FRAME_BYTES  1200u
#define HM_ENROLL_QUESTION     0x71u
#define HM_ENROLL_ANSWER       0x72u
#define HM_ENROLL_BODY_MAX     512u  /* limit of a question's body */
#define HM_ENROLL_REPLY_MAX    1080u /* limit of the message in an answer, with its signature */
#define HM_ENROLL_SECRET_BYTES 32
#define HM_ENROLL_CHECK_BYTES  16

/* A question as its answer needs it; its check tells it from others. */
struct hm_enroll_question {
    uint8_t check[HM_ENROLL_CHECK_BYTES];
    uint8_t fresh_key[32];
};

/* ---- the machine that joins ---- */

/* `secret`: random bytes, kept for the answer and wiped then. The body has at most
 * HM_ENROLL_BODY_MAX bytes (asserted). */
void hm_enroll_ask(const struct hm_token *token, const uint8_t secret[HM_ENROLL_SECRET_BYTES],
                   struct hm_bytes body, uint8_t frame[HM_ENROLL_FRAME_BYTES]);
/* Signs a frame of hm_enroll_ask with the node key that has this seed. */
void hm_enroll_prove(const uint8_t secret[HM_ENROLL_SECRET_BYTES],
                     uint8_t frame[HM_ENROLL_FRAME_BYTES]);
/* Opens the answer to `question`, the whole frame that hm_enroll_ask made. Appends its message and
 * signature to `out`. `key` gets the public root key and, if `has_key`, the cluster key.
 * HM_BAD_BYTES: not an answer. HM_UNSEALED: the keys do not match the token, or the answer belongs
 * to another question. */
HM_MUST_USE enum hm_status hm_enroll_open(const struct hm_token *token,
                                          const uint8_t secret[HM_ENROLL_SECRET_BYTES],
                                          const uint8_t question[HM_ENROLL_FRAME_BYTES],
                                          struct hm_bytes frame, struct hm_key *key, bool *has_key,
                                          struct hm_buf *out);

/* Has the root key of `key` signed the message that hm_enroll_open() returned, for this question?
 */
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

/* ---- the member that is asked ---- */

/* Does the frame begin as a question? Else it is for others to look at. */
static inline bool hm_enroll_is_question(struct hm_bytes frame)
{
    return frame.size > 0 && frame.data[0] == HM_ENROLL_QUESTION;
}
/* Checks a question, at little cost. HM_BAD_BYTES: the frame is none. HM_UNSEALED: the sender has
 * no token of this cluster. The body is a view into the frame, and not trusted yet. */
HM_MUST_USE enum hm_status hm_enroll_read(const uint8_t key_hash[HM_TOKEN_HASH_BYTES],
                                          struct hm_bytes frame, struct hm_enroll_question *out,
                                          struct hm_bytes *body);
/* Replaces a message request_shown_token by the request_enroll in it, whose signatures are not
 * checked yet. False, with the message unchanged: it is another, or malformed. */
bool hm_enroll_unwrap(struct hm_message *message, struct hm_arena *arena);
/* Some 100 us of work: has the token with this public key (32 bytes) signed what hm_enroll_read
 * or hm_enroll_unwrap took? */
HM_MUST_USE bool hm_enroll_is_signed(struct hm_bytes frame, struct hm_bytes public_key);
/* Has the machine with this public key signed the frame? */
HM_MUST_USE bool hm_enroll_is_of(struct hm_bytes frame, struct hm_bytes public_key);
/* Appends an answer, with the key or (`with_key` false) without. `secret`: random bytes, to be
 * wiped by the caller. The message has at most HM_ENROLL_REPLY_MAX bytes (asserted). HM_BAD_BYTES,
 * with nothing appended: the fresh key is none. */
HM_MUST_USE enum hm_status hm_enroll_reply(const struct hm_key *key, bool with_key,
                                           const struct hm_enroll_question *question,
                                           const uint8_t secret[HM_ENROLL_SECRET_BYTES],
                                           struct hm_bytes message, struct hm_buf *out);
