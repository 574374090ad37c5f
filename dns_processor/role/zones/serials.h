/* Serials of zones; see serials.c. */
#pragma once

#include "dns_processor/role/subsystems.h"

/* Returns true if `zone` has a serial that this cluster manages, and that has been raised to Unix
 * time. `zone` is the name of a configured zone. */
bool hm_dns_serials_is_started(const struct hm_dns *dns, const char *zone);
/* Raises the zone's serial above `serial` (RFC 1982), unless the zone's serial is not lower. The
 * write is asynchronous, and is repeated until it succeeds. Copies `zone`. */
void hm_dns_serials_overtake(struct hm_dns *dns, const char *zone, uint32_t serial);
