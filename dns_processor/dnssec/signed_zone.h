/* Signs a zone image: adds DNSKEY, CDS and CDNSKEY records at the apex, the NSEC chain and RRSIG
 * records. The result depends only on the image and the signer, so it is identical on every
 * node. A changed name costs two or three signatures. */
#pragma once

#include "dns_processor/dnssec/signatures.h"

#define HM_DNSSEC_KEYS_MAX 2u
/* TTL of DNSKEY, CDS and CDNSKEY; a rollover has to wait for it. */
#define HM_DNSSEC_KEY_TTL_S 3600u

/* The keys and parameters with which a zone is signed. */
struct hm_dnssec_signer {
    struct hm_dnssec_key keys[HM_DNSSEC_KEYS_MAX];
    uint32_t key_count;    /* number of `keys`, at least 1; all keys sign the DNSKEY records */
    bool lacks_second_key; /* this node has no private key for keys[1] */
    uint32_t active;       /* index of the key that signs all other records */
    /* Index of the key for the parent zone's DS record, which is in CDS and CDNSKEY. */
    uint32_t parent;
    uint32_t time; /* signing time, Unix seconds (signatures.h) */
    /* Use compact denial of existence (RFC 9824): an NSEC record describes only its owner name,
     * which prevents zone walking. Denials for missing names are signed online
     * (signed_answer.h). */
    bool compact;
};

/* Returns a nonzero hash of the signer's public keys and parameters. */
uint64_t hm_dnssec_signer_hash(const struct hm_dnssec_signer *signer);

/* Signs the image `plain`. Reuses valid signatures of `before`, the previous signed image (NULL:
 * none). If `plain_before` is given, it is the image that `before` was made of with the same
 * signer, and only the differences are signed. The caller owns one reference to the result. */
struct hm_dns_image *hm_dnssec_sign_zone(const struct hm_dnssec_signer *signer,
                                         const struct hm_dns_image *plain,
                                         const struct hm_dns_image *plain_before,
                                         const struct hm_dns_image *before);

/* Appends the immediate successor of `name` in canonical order, which is \000.NAME. Returns
 * false if that name would be too long. */
HM_MUST_USE bool hm_dnssec_put_successor(struct hm_bytes name, struct hm_buf *out);

/* Returns the TTL of record `i`. An RRSIG record has the TTL of the RRset that it covers. */
uint32_t hm_dnssec_ttl(const struct hm_dns_image_set *set, uint32_t i);
