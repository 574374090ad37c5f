/* Generates RRsets from the instances and addresses selected for a name. */
#pragma once

#include "dns_processor/answers/view.h"

#define HM_DNS_ANSWERS     8    /* default limit on addresses per answer */
#define HM_DNS_ANSWERS_MAX 1000 /* largest configurable limit on addresses per answer */

/* Makes the A and AAAA sets from the collected addresses, without duplicates (RFC 2181, section 5),
 * ordered by address, with suspected ones last. Returns the number of sets, 0 to 2. */
size_t hm_dns_targets_address_sets(struct hm_dns_targets *targets,
                                   const struct hm_zone_settings *settings,
                                   enum hm_dns_holder holder, struct hm_dns_set sets[2]);

/* Builds the SRV RRset (RFC 2782) of the selected instances. Each target is HOST.`hosts`, with
 * its addresses as additional records. Returns false if the set is empty. */
bool hm_dns_targets_srv_set(const struct hm_dns_targets *targets, const struct hm_dns_name *hosts,
                            const struct hm_zone_settings *settings, struct hm_dns_set *set);

/* Builds one TXT record with all tags. Returns false if there are no tags. */
bool hm_dns_targets_txt_set(const struct hm_dns_targets *targets,
                            const struct hm_zone_settings *settings, enum hm_dns_holder holder,
                            struct hm_dns_set *set);
