/* Signs the image of a zone: adds DNSKEY, CDS and CDNSKEY records at the apex, NSEC records, which
 * prove what does not exist, and signatures. The result depends only on image and keys, so it is
 * the same on every node. A changed name costs two or three signatures. */
#pragma once

#include "dns_processor/dnssec/signatures.h"

#define HM_DNSSEC_KEYS_MAX 2u
/* TTL of DNSKEY, CDS and CDNSKEY; a rollover has to wait for it. */
#define HM_DNSSEC_KEY_TTL_S 3600u

/* The keys and parameters with which a zone is signed. */
struct hm_dnssec_signer {
    struct hm_dnssec_key keys[HM_DNSSEC_KEYS_MAX];
    uint32_t key_count; /* at least 1; all keys sign the DNSKEY records */
    bool lacks_second;  /* but this node has only the public part of keys[1] */
    uint32_t active;    /* index of the key that signs all other records */
    /* Index of the key for the parent zone's DS record, which is in CDS and CDNSKEY. */
    uint32_t parent;
    uint32_t time; /* signing time, Unix seconds (signatures.h) */
    /* Compact denial (RFC 9824): an NSEC record only lists the types of its own name, so that
     * nobody can list the names of the zone. The proof for an absent name is signed during the
     * query (signed_answer.h). */
    bool compact;
};

/* Hash of all fields; never 0. */
uint64_t hm_dnssec_signer_hash(const struct hm_dnssec_signer *signer);

/* Signs the image `plain`. Reuses valid signatures of `before`, the previous signed image (NULL:
 * none). If `plain_before` is given, it is the image that `before` was made of with the same
 * signer, and only the differences are signed. The caller owns one reference to the result. */
struct hm_dns_image *hm_dnssec_sign_zone(const struct hm_dnssec_signer *signer,
                                         const struct hm_dns_image *plain,
                                         const struct hm_dns_image *plain_before,
                                         const struct hm_dns_image *before);

/* Appends the next possible name after `name` in canonical order. False: there is none in that
 * zone, because names have a limited length. */
HM_MUST_USE bool hm_dnssec_put_successor(struct hm_bytes name, struct hm_buf *out);

/* TTL of record `i`. For a signature it is the TTL of the records that it covers, not that of the
 * set. */
uint32_t hm_dnssec_ttl(const struct hm_dns_image_set *set, uint32_t i);
