/* Operations on values of the field `allow` that remember their results. A comparison of sites
 * meets the same lists at many paths and in many sites, and so parses each pair of lists only once.
 */
#pragma once

#include "core/base/text_set.h"

/* Only `arena` may be set at first. The arena owns every list that a function returns. */
struct hm_allowlist_operations {
    struct hm_arena *arena;
    struct hm_text_set lists;
    struct hm_allowlist_result *results;
    size_t result_count;
    struct hm_index index; /* of `results` */
    size_t work;           /* in the units of compared_sites.c, which resets the field */
};

/* Like hm_site_allow_includes. */
[[nodiscard]] bool hm_allowlists_include(struct hm_allowlist_operations *operations,
                                         struct hm_bytes allow, struct hm_bytes other);
/* Returns the clients that `allow` and all `others` admit. With no `others`, returns `allow`. */
[[nodiscard]] struct hm_bytes hm_allowlists_intersect(struct hm_allowlist_operations *operations,
                                                      struct hm_bytes allow,
                                                      const struct hm_bytes *others, size_t count);
/* Returns the items of `allow` that `other` does not include. */
[[nodiscard]] struct hm_bytes hm_allowlists_subtract(struct hm_allowlist_operations *operations,
                                                     struct hm_bytes allow, struct hm_bytes other);
void hm_allowlist_operations_fini(struct hm_allowlist_operations *operations);
