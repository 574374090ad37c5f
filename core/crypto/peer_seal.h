/* Datagrams between nodes, under keys that only the two processes have. The cluster key alone
 * neither reads nor forges them. No I/O. docs/internals/wire-format.md describes the exchange.
 *
 * Three kinds of frame begin with the header of seal.h and an introduction:
 *
 *   introduction = first 4 bytes of the sender's id | its public key (32) | receiver's salt u64
 *
 *   hello:  header | sealed introduction | tag
 *   answer: header | sealed introduction | tag | sealed echo u64 | tag
 *   full:   header | sealed introduction | tag | sealed payload  | tag
 *
 * The introduction is sealed as in a shared frame, and its tag also covers the receiver's node id,
 * which is not sent. It proves only the cluster key, which keeps outsiders from causing a key
 * agreement. The second part is sealed with the session key, and its tag covers all bytes before
 * it. The nonce of both parts is the process-wide counter, so a session key that is derived a
 * second time never repeats a nonce.
 *
 * The session key of each direction is BLAKE2b(cluster key of the sender, "hivemind datagram
 * session" | secret | sender | receiver), where each side is public key | id | salt. The secret is
 * libsodium's crypto_kx (X25519, RFC 7748) of the two node keys; the lower public key is the
 * client. These keys have no forward secrecy.
 *
 * A sender that has no session sends a hello, with a random number as the receiver's salt. A hello,
 * or a full frame for an earlier process, changes nothing at the receiver. It only gets an answer,
 * which echoes the salt that it named.
 *
 * A receiver that has opened an answer or a full frame has the session and the sender's cluster id.
 * It can then open brief frames, whose tag also covers that cluster id:
 *
 *   brief:  kind u8 | label u32 | low bytes of the counter u32 | sealed payload | tag
 *
 * The first HM_SEAL_IDENTITY_BYTES of a payload, the sender's id and a zero byte, are never sent.
 * The receiver restores them from the session, so a payload cannot name another sender. */
#pragma once

#include "core/crypto/peer_sessions.h"

#define HM_INTRODUCTION_BYTES (4 + HM_PUBLIC_KEY_BYTES + 8)
#define HM_SEAL_HELLO_BYTES   (HM_SEAL_HEADER_BYTES + HM_INTRODUCTION_BYTES + HM_SEAL_TAG_BYTES)
#define HM_SEAL_FULL_EXTRA    (HM_SEAL_HELLO_BYTES + HM_SEAL_TAG_BYTES - HM_SEAL_IDENTITY_BYTES)
#define HM_SEAL_BRIEF_BYTES   9
/* Key agreements in one turn of the event loop, for keys that the node knows and for all others. */
#define HM_KNOWN_AGREEMENTS_MAX   64u
#define HM_UNKNOWN_AGREEMENTS_MAX 32u

/* A cached key agreement. It depends only on the public key, so any frame may replace it. */
struct hm_key_agreement {
    bool is_valid;
    uint8_t public_key[HM_PUBLIC_KEY_BYTES];
    uint8_t secret[HM_KEY_BYTES];
};

struct hm_peer_seal {
    /* Set by the caller, and borrowed. After a new salt the caller clears `sessions`. */
    const struct hm_key *key;
    struct hm_sealer *sealer;
    const struct hm_node_key *own;
    const struct hm_id *self; /* derived from `own` */
    /* Returns true if this public key's key ID belongs to another public key. Called with the
     * context of `sessions`. May be NULL. */
    bool (*is_impostor)(void *context, const uint8_t public_key[HM_PUBLIC_KEY_BYTES]);

    struct hm_peer_sessions sessions;  /* initialized by the caller */
    struct hm_key_agreement cache[32]; /* key agreements, indexed by a hash of the key id */
    /* Key agreements in this loop iteration; the caller resets both counters to 0. */
    unsigned known_agreements;
    unsigned unknown_agreements;
};

enum hm_peer_frame_kind {
    HM_PEER_PAYLOAD, /* a full or brief frame of `session` */
    HM_PEER_ANSWER,  /* an answer of `session`, which echoes `named_salt` */
    /* A hello, or a full frame for another process. It contains `named_salt` and requires an
     * answer. `sender` is not authenticated, and `session` is NULL. */
    HM_PEER_HELLO_OR_FULL,
};

struct hm_peer_frame {
    enum hm_peer_frame_kind kind;
    struct hm_peer_session *session; /* valid until the next hm_peer_open */
    uint64_t cluster;                /* cluster ID of the sender of a payload */
    struct hm_endpoint sender;       /* sender of a question */
    uint64_t named_salt;
};

/* Each of these appends one frame to `out`. `cluster` is the sender's cluster id, 0 before it has
 * joined. A payload has at least HM_SEAL_IDENTITY_BYTES (asserted). */
void hm_peer_seal_hello(struct hm_peer_seal *seal, uint64_t cluster, const struct hm_id *to,
                        uint64_t challenge, struct hm_buf *out);
void hm_peer_seal_full(struct hm_peer_seal *seal, uint64_t cluster,
                       const struct hm_peer_session *session, struct hm_bytes payload,
                       struct hm_buf *out);
void hm_peer_seal_brief(struct hm_peer_seal *seal, uint64_t cluster,
                        const struct hm_peer_session *session, struct hm_bytes payload,
                        struct hm_buf *out);
/* Appends the answer to a frame of kind HM_PEER_HELLO_OR_FULL; creates no session. HM_BUSY,
 * HM_DENIED: as for hm_peer_open, and nothing is appended. */
HM_MUST_USE enum hm_status hm_peer_seal_answer(struct hm_peer_seal *seal, uint64_t cluster,
                                               const struct hm_peer_frame *question,
                                               struct hm_buf *out);

/* Opens a frame of any of the four kinds. For HM_PEER_PAYLOAD it appends the complete payload to
 * `out`. On failure nothing is appended and no session changes:
 *   HM_BAD_BYTES  not such a frame
 *   HM_UNSEALED   another cluster key, meant for another node, or modified
 *   HM_DENIED     sealed with the cluster key, but not by the node that it names
 *   HM_NOT_FOUND  a brief frame that no session opens
 *   HM_REPLAYED   accepted before, older than the window, or an answer for an earlier process
 *   HM_BUSY       it needs a key agreement, and the budget of this turn is spent */
HM_MUST_USE enum hm_status hm_peer_open(struct hm_peer_seal *seal, struct hm_bytes frame,
                                        struct hm_peer_frame *opened, struct hm_buf *out);
/* Frees the sessions and wipes all secrets. */
void hm_peer_seal_fini(struct hm_peer_seal *seal);
