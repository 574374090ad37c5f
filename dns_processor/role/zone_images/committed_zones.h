/* Images (immutable snapshots, zone_image.h) of committed zones, for transfers, updates, signing
 * and exports. They depend only on committed records, so all DNS nodes have the same records for
 * the same serial. They ignore uncommitted pushes and suspicion, and contain all addresses.
 *
 * Images are maintained only for the zones that a part needs (hm_dns_subsystem.needs_image), and
 * for their reverse zones. */
#pragma once

#include "dns_processor/records/zone_image.h"

struct hm_dns;
struct hm_dns_configured_zone;
struct hm_dns_committed_zones;

/* ---- in the node's thread ---- */

/* Stores the current unsigned image of any of this node's zones in `*out`; the caller owns one
 * reference. Returns HM_BUSY if the zone is still being built (retry soon), or HM_NOT_FOUND if
 * this node does not serve the zone or has not loaded the catalog yet. Must not be called from
 * the `changed` hook, which may see a partially applied event. */
HM_MUST_USE enum hm_status hm_dns_committed_image(struct hm_dns *dns,
                                                  const struct hm_dns_name *apex,
                                                  struct hm_dns_image **out);

/* Returns true if the thread-safe functions below reflect all events so far. May block for a few
 * milliseconds. Must not be called from the `changed` hook. */
bool hm_dns_committed_is_current(struct hm_dns *dns);

/* Returns true if a part of the role needs images of this zone. */
bool hm_dns_committed_is_needed(const struct hm_dns *dns,
                                const struct hm_dns_configured_zone *zone);
/* Publishes the current image of a secondary zone, so that other servers can transfer it from
 * this node. A NULL `image` withdraws the zone. */
void hm_dns_committed_receive(struct hm_dns *dns, const char *zone, const struct hm_dns_name *apex,
                              const struct hm_dns_image *image);

/* ---- from any thread, while the role runs ---- */

/* Gets the image of a zone that a part needs, with signatures if the zone is signed. The caller
 * owns one reference. Returns NULL if there is none (yet). */
struct hm_dns_image *hm_dns_committed_get(struct hm_dns_committed_zones *committed,
                                          const struct hm_dns_name *apex);

/* Versions of a zone, oldest first. */
struct hm_dns_versions {
    struct hm_dns_image **images;
    size_t count;
};
/* Gets the versions of a zone from `serial` to the current version, one image per event.
 * images[0] has `serial`; it is the only image if `serial` is current. For an IXFR, iterate over
 * the differences between adjacent images (hm_dns_image_walk_begin). All nodes produce the same
 * differences for the same two serials. Returns false, with nothing to release, if the zone or
 * the versions are unknown; the caller then sends the full zone. */
bool hm_dns_committed_versions(struct hm_dns_committed_zones *committed,
                               const struct hm_dns_name *apex, uint32_t serial,
                               struct hm_dns_versions *out);
void hm_dns_versions_release(struct hm_dns_versions *versions);
