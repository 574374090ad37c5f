/* Signs RRsets (RRSIG; RFC 4034, section 3).
 *
 * A signature depends only on the records, the key and the zone's signing time, so all DNS nodes
 * produce identical signatures. A signature is valid from one day before its creation, to allow
 * for clock skew, until three weeks after. It is renewed after one week, at a different time for
 * each RRset to spread the load. Answers therefore stay valid for two weeks without a quorum. */
#pragma once

#include "dns_processor/dnssec/key.h"
#include "dns_processor/records/zone_image.h"

#define HM_DNSSEC_DAY_S 86400u
/* The validity that remains when a signature is renewed. */
#define HM_DNSSEC_VALIDITY_MIN_S (14 * HM_DNSSEC_DAY_S)

/* Returns the inception time of an RRset's signature for the zone signing time `time`. All times
 * are Unix seconds. */
uint32_t hm_dnssec_inception(struct hm_bytes owner, uint16_t type, uint32_t time);

/* Validity at `now` of the signatures of a zone with this signing time. */
enum hm_dnssec_period {
    HM_DNSSEC_VALID,
    HM_DNSSEC_NOT_YET_VALID, /* some signatures are not valid yet */
    HM_DNSSEC_EXPIRED        /* some signatures have expired */
};
enum hm_dnssec_period hm_dnssec_period(uint32_t time, uint32_t now);

/* Signs a set, and appends the data of its RRSIG record. */
void hm_dnssec_sign(const struct hm_dnssec_key *key, const struct hm_dns_name *zone,
                    struct hm_bytes owner, const struct hm_dns_image_set *set, uint32_t time,
                    struct hm_buf *out);
/* Appends the same bytes as hm_dnssec_sign, for signatures that are made while a query is answered.
 * It does not use ldns, which allocates memory for each field of the record. */
void hm_dnssec_sign_answer(const struct hm_dnssec_key *key, const struct hm_dns_name *zone,
                           struct hm_bytes owner, const struct hm_dns_image_set *set, uint32_t time,
                           struct hm_buf *out);

/* Returns the Type Covered field of RRSIG RDATA. */
static inline uint16_t hm_dnssec_covered(struct hm_bytes rrsig)
{
    return (uint16_t)(rrsig.data[0] << 8 | rrsig.data[1]);
}
