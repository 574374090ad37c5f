/* A signing key of a zone: Ed25519 (RFC 8080), or ECDSA with P-256 (RFC 6605) for registrars and
 * resolvers without Ed25519. A zone has one key for everything (a combined signing key), and two
 * during a rollover. */
#pragma once

#include "dns_processor/wire/name.h"

enum hm_dnssec_algorithm { /* values of the DNSKEY algorithm field */
                           HM_DNSSEC_ECDSAP256SHA256 = 13,
                           HM_DNSSEC_ED25519 = 15,
};

#define HM_DNSSEC_SEED_BYTES       32u /* size of the secret of an Ed25519 key */
#define HM_DNSSEC_SECRET_BYTES_MAX 96u
#define HM_DNSSEC_PUBLIC_BYTES_MAX 64u
#define HM_DNSSEC_SIGNATURE_BYTES  64u
#define HM_DNSSEC_DS_BYTES         (4u + 32u)
#define HM_DNSSEC_PUBLIC_AT        4u /* offset of the public key in the data of a DNSKEY record */

struct hm_dnssec_key {
    uint16_t tag;         /* key tag, which signatures contain (RFC 4034, appendix B) */
    uint16_t dnskey_size; /* size of `dnskey` */
    uint8_t dnskey[HM_DNSSEC_PUBLIC_AT + HM_DNSSEC_PUBLIC_BYTES_MAX];
    /* Private key, in the format of the algorithm's library. */
    uint8_t secret[HM_DNSSEC_SEED_BYTES + 32u];
};

/* Returns the algorithm with this name in the settings, or 0 if the name is unknown. */
enum hm_dnssec_algorithm hm_dnssec_algorithm_find(struct hm_bytes name);
/* Returns the size of the algorithm's public key in bytes. */
uint32_t hm_dnssec_public_size(enum hm_dnssec_algorithm algorithm);

/* Generates a private key and returns its size. Returns 0 if the algorithm's library is not
 * installed (p256.h). */
size_t hm_dnssec_secret_make(enum hm_dnssec_algorithm algorithm,
                             uint8_t out[HM_DNSSEC_SECRET_BYTES_MAX]);
/* Derives the key from a secret. Returns false and leaves `out` unchanged if the secret is
 * invalid, or the library is missing. */
HM_MUST_USE bool hm_dnssec_key_read(struct hm_bytes secret, struct hm_dnssec_key *out);
/* Like hm_dnssec_key_read, for an imported key: also checks that the private and public parts of
 * a P-256 key match. */
HM_MUST_USE bool hm_dnssec_key_import(struct hm_bytes secret, struct hm_dnssec_key *out);
/* Initializes a key from its public part only. The key cannot sign. */
void hm_dnssec_key_from_public(enum hm_dnssec_algorithm algorithm, const uint8_t *public_key,
                               struct hm_dnssec_key *out);

static inline struct hm_bytes hm_dnssec_key_rdata(const struct hm_dnssec_key *key)
{
    return (struct hm_bytes){key->dnskey, key->dnskey_size};
}

/* Makes the data of the DS record for the parent zone, with SHA-256. The CDS record has the same
 * data. */
void hm_dnssec_key_ds(const struct hm_dnssec_key *key, const struct hm_dns_name *zone,
                      uint8_t out[HM_DNSSEC_DS_BYTES]);

/* Formats the data of a DS record as in a zone file. */
#define HM_DNSSEC_DS_TEXT_BYTES (2 * HM_DNSSEC_DS_BYTES + 16)
const char *hm_dnssec_ds_print(const uint8_t ds[HM_DNSSEC_DS_BYTES],
                               char text[HM_DNSSEC_DS_TEXT_BYTES]);

/* Signs a message. Deterministic: equal messages get equal signatures. */
void hm_dnssec_key_sign(const struct hm_dnssec_key *key, struct hm_bytes message,
                        uint8_t out[HM_DNSSEC_SIGNATURE_BYTES]);
