/* Composes a configured zone and its reverse zones from committed records only, as immutable
 * images. */
#pragma once

#include "dns_processor/answers/image_changes.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/role/zone_images/committed_hosts.h"

/* An image: of the zone, or of one of its reverse zones. */
struct hm_dns_built_image {
    struct hm_dns_name apex;
    const struct hm_dns_zone *zone;      /* the zone in the builder's map */
    struct hm_dns_image *image;          /* last complete image, or NULL */
    struct hm_dns_image_changes changes; /* names rebuilt since `image` was completed */
    struct hm_dns_image *fresh;          /* the partial new image during a full rebuild, or NULL */
    struct hm_dns_image_merge *sharing;
};

struct hm_dns_committed_zone {
    struct hm_dns_committed_hosts *hosts;
    char *name;
    struct hm_dns_synthesis synthesis;
    struct hm_dns_built_image *composed; /* the zone first, then its reverse zones */
    size_t composed_count;
    struct hm_dns_slice *slice;
    bool is_complete;        /* all names are built, so images are available */
    bool is_needed;          /* its images are published; false: they are kept for an export only */
    bool awaits_publication; /* its images will be published soon */
    /* Its images were not published at the end of an event; `late_since` is the serial of the first
     * such event. */
    bool is_late;
    uint32_t late_since;
};

/* Starts a full build of the zone. `dns`, `hosts` and `slice` must outlive the result. `slice`
 * limits the work on all zones per event loop iteration. */
struct hm_dns_committed_zone *hm_dns_committed_zone_new(struct hm_dns *dns,
                                                        struct hm_dns_committed_hosts *hosts,
                                                        struct hm_dns_slice *slice,
                                                        const char *name);
void hm_dns_committed_zone_free(struct hm_dns_committed_zone *zone);

/* Continues building an incomplete zone, until `slice` is used up. */
void hm_dns_committed_zone_compose(struct hm_dns_committed_zone *zone, struct hm_dns_slice *slice);

/* Starts a full rebuild after the settings have changed. */
void hm_dns_committed_zone_rebuild(struct hm_dns_committed_zone *zone);
/* Applies a change of committed data. If the zone is complete, rebuilds the affected names
 * immediately. The zone becomes incomplete if that exceeds the budget. */
void hm_dns_committed_zone_follow(struct hm_dns_committed_zone *zone,
                                  const struct hm_change_note *note);

/* Returns image `index` of a complete zone, valid until the next call. The pointer is unchanged
 * if the zone is unchanged. */
const struct hm_dns_image *hm_dns_committed_zone_image(struct hm_dns_committed_zone *zone,
                                                       size_t index);
