/* Join tokens, with which a machine gets the cluster key.
 *
 *   hm1-MFRGG43F...@10.0.0.1,10.0.0.2
 *
 * Behind `hm1-` are 54 characters of base32 (RFC 4648, without padding; lower case is accepted),
 * which are 270 bits: 16 bytes of a hash of the cluster key, by which the machine verifies the key
 * that it gets; the 16-byte seed of an Ed25519 signing key, whose public half is in the cluster's
 * log; and 14 bits of a checksum, which finds typing errors before anything is sent. Behind `@` are
 * the nodes to ask. A token is as valuable as the cluster key: everybody who has one that is not
 * used up gets the key.
 *
 * An offline token (offline_token.h) has zeros in place of the hash, and continues with a dot and
 * its certificate in base64url (RFC 4648, section 5, without padding). */
#pragma once

#include "core/wire/seal.h"

#define HM_TOKEN_HASH_BYTES        16
#define HM_TOKEN_SEED_BYTES        16
#define HM_TOKEN_PUBLIC_BYTES      32
#define HM_TOKEN_SECRET_BYTES      64
#define HM_TOKEN_CERTIFICATE_BYTES 510
#define HM_TOKEN_TEXT_BYTES        740 /* with a certificate and the final 0, without addresses */

struct hm_token {
    uint8_t key_hash[HM_TOKEN_HASH_BYTES];
    uint8_t seed[HM_TOKEN_SEED_BYTES];               /* secret */
    uint8_t certificate[HM_TOKEN_CERTIFICATE_BYTES]; /* message token_certificate */
    size_t certificate_size;                         /* 0: this is not an offline token */
};

/* Parses a token. `addresses` gets the text behind its '@', a view into `text`; empty: there is
 * none. White space around the token is ignored. HM_BAD_BYTES: invalid, with a sentence in `error`
 * that says why and never quotes the token. */
HM_MUST_USE enum hm_status hm_token_parse(struct hm_bytes text, struct hm_token *out,
                                          struct hm_bytes *addresses, struct hm_buf *error);
void hm_token_format(const struct hm_token *token, char text[HM_TOKEN_TEXT_BYTES]);
void hm_token_wipe(struct hm_token *token);

/* The hash of the cluster key that is in tokens. It reveals nothing of the key. */
void hm_token_hash_key(const struct hm_key *key, uint8_t out[HM_TOKEN_HASH_BYTES]);
/* The two steps of hm_token_hash_key(). The commitment does not reveal the cluster key, so a
 * machine that is refused can still check the public root key against its token. */
void hm_token_commit_to_key(const struct hm_key *key, uint8_t out[HM_KEY_BYTES]);
void hm_token_hash_parts(const uint8_t commitment[HM_KEY_BYTES], const uint8_t root[HM_KEY_BYTES],
                         uint8_t out[HM_TOKEN_HASH_BYTES]);
/* The public half of its signing key. */
void hm_token_public(const struct hm_token *token, uint8_t out[HM_TOKEN_PUBLIC_BYTES]);
/* Both halves, as libsodium's crypto_sign has them; the secret one is to be wiped. */
void hm_token_sign_keys(const struct hm_token *token, uint8_t public_key[HM_TOKEN_PUBLIC_BYTES],
                        uint8_t secret_key[HM_TOKEN_SECRET_BYTES]);
