/* The source `secondary` of a zone: its primary servers, from which it is transferred by AXFR and
 * IXFR. */
#pragma once

#include "core/conf/tree.h"
#include "dns_processor/wire/name.h"

#define HM_DNS_PRIMARIES_MAX 16u

extern const struct hm_conf_schema hm_dns_primaries_schema;

struct hm_dns_primaries {
    /* IP addresses and ports, in the order in which they are tried. */
    struct hm_addr addresses[HM_DNS_PRIMARIES_MAX];
    size_t count;
    struct hm_dns_name key; /* TSIG key; size 0: messages are not signed */
};

/* Validates and encodes the `secondary` source. Callback for hm_dns_options.read. */
void hm_dns_primaries_option(const struct hm_conf_node *zone, struct hm_buf *value,
                             struct hm_conf_errors *errors);
/* Parses the option value. Returns false and leaves `out` unchanged if the format is unknown. */
HM_MUST_USE bool hm_dns_primaries_read(struct hm_bytes value, struct hm_dns_primaries *out);
