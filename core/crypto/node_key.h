/* Node keys (Ed25519, RFC 8032), the IDs derived from them, and the letters (signed statements)
 * that they sign. No I/O. See docs/security/node-keys.md.
 *
 * A key ID is 4 zero bytes followed by 12 bytes of the BLAKE2b hash of the public key. A node ID is
 * a key ID with a random number in the first 4 bytes. Anyone with the public key can therefore
 * verify a node ID without a lookup, and one key can have many node IDs. */
#pragma once

#include "core/crypto/seal.h"

#define HM_PUBLIC_KEY_BYTES 32
#define HM_SIGNATURE_BYTES  64

/* All zero: there is no key. */
struct hm_node_key {
    uint8_t public_key[HM_PUBLIC_KEY_BYTES];
    uint8_t secret[64]; /* the private key, which begins with the seed; must be wiped */
    struct hm_id id;    /* the key id */
};

/* Derives a key pair from a seed. A seed is stored in the format of hm_key_format. */
void hm_node_key_init(struct hm_node_key *key, const uint8_t seed[HM_KEY_BYTES]);
void hm_node_key_fini(struct hm_node_key *key);
struct hm_id hm_key_id_of_public(const uint8_t public_key[HM_PUBLIC_KEY_BYTES]);
/* Returns the key ID that a node ID contains. */
struct hm_id hm_key_id_in(const struct hm_id *id);
/* Returns true if the node ID is derived from this key ID. */
bool hm_id_matches_key(const struct hm_id *id, const struct hm_id *key_id);
/* Returns a node ID for the key, taking the first 4 bytes from `random`. */
struct hm_id hm_node_key_name(const struct hm_node_key *key, struct hm_id random);

/* The statement that an endorsement makes about a key. */
enum hm_endorsement_kind {
    HM_ENDORSEMENT_JOINS = 1, /* a join token admits the key */
    HM_ENDORSEMENT_ROOT,      /* the root key admits the key, with any roles */
    HM_ENDORSEMENT_NGINX,     /* a daemon admits the key of its machine's nginx instance */
    HM_ENDORSEMENT_KEEPALIVE, /* a lite client signs a keepalive; `key` is its hash */
};

/* Signs the endorsement's `kind`, `key` and `public_key`. Allocates its `signer` and `signature` in
 * `arena`. */
void hm_endorsement_sign(const struct hm_node_key *signer, struct hm_endorsement *endorsement,
                         struct hm_arena *arena);
/* Returns the key ID of the endorsement's claimed signer, or the zero ID if `signer` is malformed.
 */
struct hm_id hm_endorsement_signer(const struct hm_endorsement *endorsement);
/* Returns true if the endorsement's signature is valid for its claimed signer. Takes about 60 us.
 */
HM_MUST_USE bool hm_endorsement_is_signed(const struct hm_endorsement *endorsement);

/* Returns the ID of the lite client with this key: the key ID, with the first 4 bytes set to the
 * complement of the last 4. From the ID alone, a lease holder can determine that keepalives must be
 * signed, and by which key. */
struct hm_id hm_lite_id_of(const struct hm_id *key_id);
bool hm_lite_id_has_key(const struct hm_id *id);
/* Converts a public key. Returns the zero key if `public_key` is not HM_PUBLIC_KEY_BYTES long. */
struct hm_lite_key hm_lite_key_of(struct hm_bytes public_key);
/* Returns the HM_PUBLIC_KEY_BYTES of the key. The result points into `key`. */
struct hm_bytes hm_lite_key_bytes(const struct hm_lite_key *key);
bool hm_lite_key_equal(const struct hm_lite_key *a, const struct hm_lite_key *b);
/* Parses two groups of 32 hex digits with a colon between them. Without the colon, messages would
 * hide the key as a secret (core/base/secrets.h). Returns false, with `out` unchanged, for any
 * other text. */
HM_MUST_USE bool hm_lite_key_parse(const char *text, struct hm_lite_key *out);
/* Returns the unsigned endorsement that follows this keepalive in its datagram. */
struct hm_endorsement hm_endorsement_of_keepalive(const struct hm_message *keepalive);
