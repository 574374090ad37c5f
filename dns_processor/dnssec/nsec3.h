/* Lookup of NSEC3 records (RFC 5155), which provide hashed denial of existence. Only secondary
 * zones have them. They are stored in a separate trie (hm_dns_image_hashed). */
#pragma once

#include "dns_processor/records/zone_image.h"

#define HM_SHA1_BYTES 20u

/* Limit on hash iterations, which bounds the cost of a query. Above it, any NSEC3 record is
 * returned, because resolvers then treat the zone as insecure (RFC 9276, section 3.2). */
#define HM_NSEC3_ROUNDS_MAX 150u

/* Returns the RDATA of the zone's NSEC3PARAM record with the fewest iterations. The result is
 * empty if the zone does not use NSEC3. */
struct hm_bytes hm_nsec3_parameters(const struct hm_dns_image *zone);
/* Returns the number of iterations. */
uint32_t hm_nsec3_rounds(struct hm_bytes parameters);

/* Per-thread cache of recent hashes. NXDOMAIN answers need the hashes of the closest encloser
 * and its wildcard, which usually repeat. A zeroed struct is a valid empty cache. */
#define HM_NSEC3_HASHES 4u
struct hm_nsec3_hashes {
    struct hm_nsec3_hash {
        uint8_t message[HM_DNS_NAME_MAX + UINT8_MAX]; /* name and salt */
        uint16_t size;                                /* size of `message` */
        uint16_t rounds;
        uint8_t hash[HM_SHA1_BYTES];
    } latest[HM_NSEC3_HASHES];
    unsigned next; /* counts insertions; selects the entry to replace */
};

/* Returns the owner of the NSEC3 record that matches `name` (`matches` is true) or covers it
 * (`matches` is false). Returns NULL if the NSEC3 chain is incomplete. Pass NULL as `hashes` for
 * names that are not worth caching. */
const struct hm_dns_image_name *hm_nsec3_find(const struct hm_dns_image *zone,
                                              struct hm_bytes parameters, struct hm_bytes name,
                                              struct hm_nsec3_hashes *hashes, bool *matches);
