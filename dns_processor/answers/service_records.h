/* Generates RRsets from the instances and addresses selected for a name. */
#pragma once

#include "dns_processor/answers/view.h"

#define HM_DNS_ANSWERS     8    /* default limit on addresses per answer */
#define HM_DNS_ANSWERS_MAX 1000 /* largest configurable limit on addresses per answer */

/* Returns an A or AAAA set without records. */
struct hm_dns_set hm_dns_empty_address_set(uint16_t type, const struct hm_zone_settings *settings,
                                           enum hm_dns_holder holder);

/* Makes the A and AAAA sets from the collected addresses, without duplicates (RFC 2181, section 5),
 * ordered by address, with suspected ones last. Returns the number of sets, 0 to 2. */
size_t hm_dns_targets_address_sets(struct hm_dns_targets *targets,
                                   const struct hm_zone_settings *settings,
                                   enum hm_dns_holder holder, struct hm_dns_set sets[2]);

/* Builds the SRV RRset (RFC 2782) of the selected instances. Each target is HOST.`hosts`, with
 * its addresses as additional records. Returns false if the set is empty. */
bool hm_dns_targets_srv_set(const struct hm_dns_targets *targets, const struct hm_dns_name *hosts,
                            const struct hm_zone_settings *settings, struct hm_dns_set *set);

/* A summary of the weights of the selected instances. A zeroed struct has no instances. */
struct hm_dns_weights {
    int64_t count;
    int64_t sum;
    int64_t sum_of_squares;
    int64_t too_large; /* the number of weights that would overflow if they were scaled */
};

/* Adds `count` instances with this weight. A negative count removes them. */
void hm_dns_weights_add(struct hm_dns_weights *weights, uint32_t weight, int64_t count);
/* Returns true if SRV weights are scaled for HAProxy, which converts an SRV weight W to
 * W / 256 + 1. A configured weight of 2 is sent as 511, which HAProxy reads as exactly 2. Weights
 * are not scaled if they are all equal or would overflow. */
bool hm_dns_weights_are_scaled(const struct hm_dns_weights *weights);

/* Like hm_dns_targets_srv_set, for some hosts of an RRset whose instances have these `weights`. */
void hm_dns_targets_srv_part(const struct hm_dns_targets *targets, const struct hm_dns_name *hosts,
                             const struct hm_zone_settings *settings,
                             const struct hm_dns_weights *weights, struct hm_dns_set *set);

/* Builds one TXT record with all tags. Returns false if there are no tags. */
bool hm_dns_targets_txt_set(const struct hm_dns_targets *targets,
                            const struct hm_zone_settings *settings, enum hm_dns_holder holder,
                            struct hm_dns_set *set);
