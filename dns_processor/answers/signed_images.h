/* Maintains a signed image for each signed zone of the answer maps. The image tracks every
 * change to the map, including changes that hosts pushed directly and that are not committed
 * yet. */
#pragma once

#include "dns_processor/answers/answer_map.h"
#include "dns_processor/dnssec/signed_zone.h"

struct hm_dnssec_zone;

/* A zeroed struct is valid, and empty. Only the writer of the maps calls these functions; it must
 * be online. */
struct hm_dnssec_zones {
    struct hm_dnssec_zone *zones; /* signed zones of all maps */
    size_t count;
};

/* Adds a signed zone to a map that has no names yet. */
void hm_dnssec_zones_add(struct hm_dnssec_zones *served, const struct hm_dns_map *map,
                         struct hm_dns_zone *zone, const struct hm_dnssec_signer *signer);
/* Removes the zones of a map, before it is freed. */
void hm_dnssec_zones_drop(struct hm_dnssec_zones *served, const struct hm_dns_map *map);
void hm_dnssec_zones_fini(struct hm_dnssec_zones *served);

/* Replaces the zone's records at a name, which may lie inside a child zone. A set with a `max`
 * is reduced to that many records, because a signature covers the whole RRset (image_changes.h). */
void hm_dnssec_zones_put(struct hm_dnssec_zones *served, const struct hm_dns_zone *zone,
                         const struct hm_dns_name *name, const struct hm_dns_set *sets,
                         size_t count);

/* Signs all changes since the last call, and publishes the new images. A zone that is new in this
 * map reuses valid signatures of the same zone in another map. */
void hm_dnssec_zones_sign(struct hm_dnssec_zones *served);
