/* Query and response counters. Each thread has a private copy, so counting needs no lock and
 * shares no cache line. Metrics report the sum over all threads. */
#pragma once

#include "dns_processor/wire/packet.h"

/* Answers are counted by zone, type and response code, in an array of fixed size. */
#define HM_DNS_COUNTED_ZONES 32u
#define HM_DNS_COUNTED_TYPES 16u
#define HM_DNS_COUNTED_CODES 13u

/* Code indexes: the codes up to NOTZONE are their own index. */
enum { HM_DNS_CODE_BADVERS = HM_DNS_NOTZONE + 1, HM_DNS_CODE_OTHER };
_Static_assert(HM_DNS_CODE_OTHER + 1 == HM_DNS_COUNTED_CODES, "an index for each code");

/* Zone indexes: NONE for names outside all zones, OTHER for zones beyond HM_DNS_COUNTED_ZONES. */
enum { HM_DNS_ZONE_NONE, HM_DNS_ZONE_OTHER, HM_DNS_ZONE_FIRST };

struct hm_dns_counters {
    uint64_t dropped;  /* messages ignored because they are not queries */
    uint64_t withheld; /* queries whose response a filter dropped */
    uint64_t truncated;
    uint64_t over_tcp;
    uint64_t answers[HM_DNS_COUNTED_ZONES][HM_DNS_COUNTED_TYPES][HM_DNS_COUNTED_CODES];
};

/* Only one thread writes a counter, so a load and an atomic store suffice. */
static inline void hm_dns_count(uint64_t *counter)
{
    __atomic_store_n(counter, *counter + 1, __ATOMIC_RELAXED);
}

/* Counter index of each type below 256. Types without a separate counter use index 0. */
extern const uint8_t hm_dns_type_indexes[256];

static inline unsigned hm_dns_code_index(enum hm_dns_rcode rcode)
{
    if (__builtin_expect(rcode <= HM_DNS_NOTZONE, 1)) {
        return (unsigned)rcode;
    }
    return rcode == HM_DNS_BADVERS ? HM_DNS_CODE_BADVERS : HM_DNS_CODE_OTHER;
}

/* Counts a response. `zone` is an index from struct hm_dns_zone_numbers, below
 * HM_DNS_COUNTED_ZONES. */
static inline void hm_dns_count_answer(struct hm_dns_counters *counters, unsigned zone,
                                       uint16_t type, enum hm_dns_rcode rcode)
{
    unsigned index = type < sizeof hm_dns_type_indexes ? hm_dns_type_indexes[type] : 0;
    hm_dns_count(&counters->answers[zone][index][hm_dns_code_index(rcode)]);
}

/* Return the label of a counter index, such as "AAAA", "other" or "NXDOMAIN", or NULL if the
 * index is unused. */
const char *hm_dns_counted_type(size_t index);
const char *hm_dns_counted_code(size_t index);

/* Adds `from` to `sum`; its thread may be writing it. */
void hm_dns_counters_add(struct hm_dns_counters *sum, const struct hm_dns_counters *from);
/* Returns the number of queries, including dropped queries. */
uint64_t hm_dns_counters_queries(const struct hm_dns_counters *counters);
/* Returns the number of responses with this response code. */
uint64_t hm_dns_counters_of(const struct hm_dns_counters *counters, enum hm_dns_rcode rcode);
