/* NSEC3 records (RFC 5155), which prove by hashed names that a name or type does not exist. Only
 * zones of other servers have them. hm_dns_image_hashed finds them. */
#pragma once

#include "dns_processor/records/zone_image.h"

#define HM_SHA1_BYTES 20u

/* The limit for iterations of the hash function, which bounds what a query costs. Resolvers treat a
 * zone with more as not signed (RFC 9276, section 3.2) when they see one of its NSEC3 records; any
 * record will do. */
#define HM_NSEC3_ROUNDS_MAX 150u

/* Returns the data of the zone's NSEC3PARAM record; of several, that with the fewest iterations.
 * Empty: the zone has no NSEC3 records. */
struct hm_bytes hm_nsec3_parameters(const struct hm_dns_image *zone);
/* Returns the number of iterations. */
uint32_t hm_nsec3_rounds(struct hm_bytes parameters);

/* The latest hashes of a thread, to be reused: answers about names that do not exist need those of
 * the closest encloser and its wildcard, mostly of the same ones. All zero is valid and empty. */
#define HM_NSEC3_HASHES 4u
struct hm_nsec3_hashes {
    struct hm_nsec3_hash {
        uint8_t message[HM_DNS_NAME_MAX + UINT8_MAX]; /* name and salt */
        uint16_t size;                                /* of the message */
        uint16_t rounds;
        uint8_t hash[HM_SHA1_BYTES];
    } latest[HM_NSEC3_HASHES];
    unsigned next; /* the one that is replaced next */
};

/* Returns the owner of the NSEC3 record that matches `name` or, if there is none, of the record
 * that covers it (`matches` is false). NULL: the chain of these records is not complete. `hashes`
 * is NULL for names that will hardly be asked for again. */
const struct hm_dns_image_name *hm_nsec3_find(const struct hm_dns_image *zone,
                                              struct hm_bytes parameters, struct hm_bytes name,
                                              struct hm_nsec3_hashes *hashes, bool *matches);
