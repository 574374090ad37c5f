/* The tags that concern the rules of sites: HM_INTERNAL_TAG, and the tags that release 2.0 has
 * removed. A new announcement must not have a removed tag. Saved announcements, and the host
 * configs in journals and backups, may have such tags, whose effect site_selection.h defines. */
#pragma once

#include "core/wire/message.h"

/* Return true, and append the error to `why`, for a removed tag or for a list that has such a tag.
 */
HM_MUST_USE bool hm_tag_is_removed(struct hm_bytes tag, struct hm_buf *why);
HM_MUST_USE bool hm_tags_have_removed(const struct hm_label *tags, uint32_t count,
                                      struct hm_buf *why);

/* Appends the tags that limit the names that an instance serves to `out`, which has a capacity of
 * HM_TAGS_MAX labels. Returns false, with some tags appended, if a tag does not fit. */
HM_MUST_USE bool hm_rule_tags_copy(const struct hm_label *tags, uint32_t count,
                                   struct hm_label *out, uint32_t *out_count);
