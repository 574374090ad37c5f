/* Regenerates records when the service catalog changes. */
#pragma once

#include "dns_processor/role/subsystems.h"

/* The maximum TTL of answers that may be outdated (RFC 8767, section 4). */
#define HM_DNS_STALE_TTL_S 30u

/* Returns true if DNS answers reflect all changes. Blocks briefly for the writer, once per
 * change. */
bool hm_dns_catalog_sync_serves(struct hm_dns *dns);
/* Returns true while a replacement for the active map is being filled. */
bool hm_dns_catalog_sync_is_rebuilding(const struct hm_dns *dns);

/* Applies changed zone settings, whether committed or configured. If `from_scratch` is set,
 * rebuilds the map even if nothing changed. */
void hm_dns_catalog_sync_zones(struct hm_dns *dns, bool from_scratch);

/* Frees a map that belongs to the node's thread and has no remaining readers. */
void hm_dns_catalog_sync_free_map(struct hm_dns *dns, struct hm_dns_map *map);
