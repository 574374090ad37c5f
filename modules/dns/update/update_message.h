/* Parses the messages of DNS UPDATE (RFC 2136), and writes their answers. No I/O and no clock. */
#pragma once

#include "dns_processor/wire/packet.h"

#include <hivemind/base.h>

struct hm_dns_update_record {
    struct hm_dns_name name; /* owner name; lies within the zone */
    uint16_t type;           /* record type; HM_DNS_ANY: all types */
    uint16_t rr_class; /* HM_DNS_CLASS_IN, _NONE or _ANY; determines the meaning of the record */
    uint32_t ttl;
    struct hm_bytes rdata; /* names in the data are not compressed, and in lower case */
};

struct hm_dns_update {
    struct hm_dns_query query; /* the header, and the zone in place of the question */
    struct hm_dns_update_record *prerequisites;
    size_t prerequisite_count;
    struct hm_dns_update_record *changes;
    size_t change_count;
};

/* Parses a message, whose signature was removed. Returns the first error that does not depend on
 * the content of the zone, or HM_DNS_NOERROR. `out->query` is valid for the answer in any case, and
 * has a name if the zone could be parsed. `arena` holds the data of `out`. */
enum hm_dns_rcode hm_dns_update_read(struct hm_bytes message, struct hm_arena *arena,
                                     struct hm_dns_update *out);

/* Writes the answer to `out` (at least HM_DNS_UDP_MIN bytes), and returns its size. */
size_t hm_dns_update_answer(struct hm_bytes message, const struct hm_dns_query *query,
                            enum hm_dns_rcode rcode, uint8_t *out);
