/* The key of a node (Ed25519, RFC 8032), the ids that it proves, and the letters that it signs.
 * No I/O. docs/security/node-keys.md says what they are for.
 *
 * A key is known by its key id: 4 bytes that are zero, and 12 bytes of the BLAKE2b hash of its
 * public half. The id of a node is its key id with a random number in the first 4 bytes. So whoever
 * is shown a public key can check an id without a list, and one key has many ids. */
#pragma once

#include "core/wire/seal.h"

#define HM_PUBLIC_KEY_BYTES 32
#define HM_SIGNATURE_BYTES  64

/* All zero: there is none. */
struct hm_node_key {
    uint8_t public_key[HM_PUBLIC_KEY_BYTES];
    uint8_t secret[64]; /* begins with the seed; to be wiped */
    struct hm_id id;    /* the key id */
};

/* Makes the key of a seed, which is written as a cluster key is (hm_key_format). */
void hm_node_key_init(struct hm_node_key *key, const uint8_t seed[HM_KEY_BYTES]);
void hm_node_key_fini(struct hm_node_key *key);
struct hm_id hm_key_id_of_public(const uint8_t public_key[HM_PUBLIC_KEY_BYTES]);
/* The id of the key that a node id was made of. */
struct hm_id hm_key_id_in(const struct hm_id *id);
/* Was the node id made of this key? */
bool hm_id_fits(const struct hm_id *id, const struct hm_id *key_id);
/* Makes an id of the key from a random one. */
struct hm_id hm_node_key_name(const struct hm_node_key *key, struct hm_id random);

/* What the signer of a letter says of a key. */
enum hm_letter_kind {
    HM_LETTER_JOINS = 1, /* a join token admits the key */
    HM_LETTER_ROOT,      /* the root key admits the key, with any roles */
    HM_LETTER_NGINX,     /* a daemon admits the key of its machine's nginx instance */
    HM_LETTER_KEEPALIVE, /* a lite client signs a keepalive; `key` is its hash */
};

/* Signs `kind`, `key` and `public_key` of the letter. Its signer and signature are put into
 * `arena`. */
void hm_letter_sign(const struct hm_node_key *signer, struct hm_letter *letter,
                    struct hm_arena *arena);
/* The key id of the signer that the letter names; none: it has no such key. */
struct hm_id hm_letter_signer(const struct hm_letter *letter);
/* Has that signer signed it? Some 60 us of work. */
HM_MUST_USE bool hm_letter_is_signed(const struct hm_letter *letter);

/* The id of a lite host with this key: the key id, with the complement of its last 4 bytes in the
 * first 4. So the id alone tells each keeper that keepalives have to be signed, and by whom. */
struct hm_id hm_lite_id_of(const struct hm_id *key_id);
bool hm_lite_id_has_key(const struct hm_id *id);
/* The letter that follows this keepalive in its datagram, not yet signed. */
struct hm_letter hm_letter_of_keepalive(const struct hm_message *keepalive);
