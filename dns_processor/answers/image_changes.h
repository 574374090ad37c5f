/* Pending changes to a zone, to be applied to its next image (zone_image.h). Used both for the
 * signed images that answer queries (signed_images.h) and for images of the committed state. */
#pragma once

#include "dns_processor/answers/answer_map.h"
#include "dns_processor/records/zone_image.h"

#include <hivemind/base.h>

/* A zeroed struct is valid, and empty. */
struct hm_dns_image_changes {
    struct hm_arena arena;
    struct hm_dns_image_name *names; /* oldest first; data is in `arena` */
    size_t count;
};

/* Adds a name with copies of all its records, or removes the name if `count` is 0. If `limited`,
 * each set is reduced to its `max` and to what fits in a response. Every node selects the same
 * subset, and the subset changes minimally when a record is added or removed. */
void hm_dns_image_changes_put(struct hm_dns_image_changes *changes, const struct hm_dns_name *name,
                              const struct hm_dns_set *sets, size_t count, bool limited);

/* Builds an image from `before` (NULL for an empty zone), the changes, and the SOA record of
 * `zone`, which must exist. Clears the changes. The caller owns one reference to the result,
 * which is `before` if nothing changed. */
struct hm_dns_image *hm_dns_image_changes_apply(struct hm_dns_image_changes *changes,
                                                const struct hm_dns_image *before,
                                                const struct hm_dns_zone *zone);
void hm_dns_image_changes_fini(struct hm_dns_image_changes *changes);
