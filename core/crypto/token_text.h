/* The text form of join tokens, with which a machine obtains the cluster key.
 *
 *   hm1-MFRGG43F...@10.0.0.1,10.0.0.2
 *
 * `hm1-` is followed by 54 base32 characters (RFC 4648, unpadded, case-insensitive), or 270 bits:
 * - 16 bytes of a hash of the cluster key, with which the machine verifies the key it receives;
 * - the 16-byte seed of an Ed25519 signing key, whose public key is in the cluster's log;
 * - a 14-bit checksum, which detects typing errors before anything is sent.
 * The nodes to contact follow the `@`. A token is as sensitive as the cluster key, because
 * anyone with a usable token can obtain that key.
 *
 * An offline token (offline_token.h) has zeros in place of the hash, and continues with a dot and
 * its certificate in base64url (RFC 4648, section 5, without padding). */
#pragma once

#include "core/crypto/seal.h"

#define HM_TOKEN_HASH_BYTES        16
#define HM_TOKEN_SEED_BYTES        16
#define HM_TOKEN_PUBLIC_BYTES      32
#define HM_TOKEN_SECRET_BYTES      64
#define HM_TOKEN_CERTIFICATE_BYTES 1026
#define HM_TOKEN_TEXT_BYTES 1428 /* size with a certificate and the final 0, without addresses */

struct hm_token {
    uint8_t key_hash[HM_TOKEN_HASH_BYTES];
    uint8_t seed[HM_TOKEN_SEED_BYTES]; /* the secret part of the token */
    uint8_t
        certificate[HM_TOKEN_CERTIFICATE_BYTES]; /* token_certificate or restricted_certificate */
    size_t certificate_size; /* size of `certificate`; 0: this is not an offline token */
};

/* Parses a token, ignoring surrounding white space. `addresses` receives the text after '@',
 * which points into `text` and may be empty. Returns HM_BAD_BYTES for an invalid token, with a
 * message in `error` that never quotes the token. */
HM_MUST_USE enum hm_status hm_token_parse(struct hm_bytes text, struct hm_token *out,
                                          struct hm_bytes *addresses, struct hm_buf *error);
void hm_token_format(const struct hm_token *token, char text[HM_TOKEN_TEXT_BYTES]);
void hm_token_wipe(struct hm_token *token);

/* Computes the hash of the cluster key that tokens contain. The hash does not reveal the key. */
void hm_token_hash_key(const struct hm_key *key, uint8_t out[HM_TOKEN_HASH_BYTES]);
/* The two steps of hm_token_hash_key(). The commitment does not reveal the cluster key, so a
 * machine that is refused can still check the public root key against its token. */
void hm_token_commit_to_key(const struct hm_key *key, uint8_t out[HM_KEY_BYTES]);
void hm_token_hash_parts(const uint8_t commitment[HM_KEY_BYTES], const uint8_t root[HM_KEY_BYTES],
                         uint8_t out[HM_TOKEN_HASH_BYTES]);
/* Derives the token's public signing key. */
void hm_token_public(const struct hm_token *token, uint8_t out[HM_TOKEN_PUBLIC_BYTES]);
/* Derives the token's key pair in libsodium's crypto_sign format. The caller wipes `secret_key`. */
void hm_token_sign_keys(const struct hm_token *token, uint8_t public_key[HM_TOKEN_PUBLIC_BYTES],
                        uint8_t secret_key[HM_TOKEN_SECRET_BYTES]);
