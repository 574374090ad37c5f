/* Secondary zones (source `secondary`, primaries.h). Each DNS node transfers them from their
 * primaries independently, and serves the received image (zone_image.h) until the zone expires. */
#pragma once

#include "dns_processor/role/subsystems.h"

/* Returns the last version of a secondary zone, even if it has expired, or NULL. The caller owns
 * one reference. */
struct hm_dns_image *hm_dns_secondary_last(const struct hm_dns *dns,
                                           const struct hm_dns_name *apex);
