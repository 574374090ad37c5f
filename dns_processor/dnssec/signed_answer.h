/* Answers queries from a zone image, with signatures and denial of existence (RFC 4035, section
 * 3.1). Records, NSEC chain and signatures come from the same image, so they are always
 * consistent. Queries without the DO bit get only the records. */
#pragma once

#include "dns_processor/dnssec/nsec3.h"
#include "dns_processor/dnssec/signed_zone.h"
#include "dns_processor/wire/packet.h"

/* Rate limit for online signing in zones with compact denial, in signatures per thread and
 * second. It keeps signing below a tenth of the thread's time, so that queries for random names
 * cannot overload the server. Above the limit, UDP queries get a truncated response, and clients
 * retry over TCP, which cannot be spoofed and has a separate thread. TCP queries above the limit
 * get SERVFAIL. */
#define HM_DNSSEC_ONLINE_MAX 1500u
struct hm_dnssec_rate_limit { /* rate limit for online signing; one per thread */
    uint64_t second;          /* second of the last signature */
    uint32_t count;           /* number of signatures in that second */
};
struct hm_dnssec_online_signer {
    const struct hm_dnssec_signer *signer;
    struct hm_dnssec_rate_limit *allowance;
    uint64_t second; /* current second, by any clock */
    bool tcp;
};

/* Answers a query whose name is within the zone. Follows CNAME records within the zone only;
 * resolvers continue from there. `rotation` determines the first record: count * rotation / 2^32.
 * If a set does not fit, the whole answer is truncated, because a signature covers the whole set.
 * `hashes` belong to the calling thread. `online` is NULL if the image has all proofs. */
enum hm_dns_rcode hm_dnssec_answer(struct hm_dns_reply *reply, const struct hm_dns_query *query,
                                   const struct hm_dns_image *zone, uint32_t rotation,
                                   struct hm_nsec3_hashes *hashes,
                                   const struct hm_dnssec_online_signer *online);
