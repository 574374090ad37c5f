/* Secondary zones (source `secondary`, primaries.h): zones of other servers. Each dns node
 * transfers them for itself, and answers from the received image (zone_image.h) until the zone
 * expires. */
#pragma once

#include "dns_processor/role/parts.h"

/* Sets the images in the configs of secondary zones. They are valid until the next call. */
void hm_dns_secondary_configure(struct hm_dns *dns, struct hm_dns_zone_config *configs);
/* Gets the last version of a secondary zone, also if it has expired. The caller owns one reference.
 * NULL: there is none. */
struct hm_dns_image *hm_dns_secondary_last(const struct hm_dns *dns,
                                           const struct hm_dns_name *apex);
