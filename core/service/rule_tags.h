/* The tags that carry the rules of an instance's virtual hosts: allowlists, routes and redirects.
 */
#pragma once

#include "core/wire/message.h"

/* Appends either the rules among `tags`, or the other tags, to `out`, which has a capacity of
 * HM_TAGS_MAX labels. Returns false, with some tags appended, if a tag does not fit. */
HM_MUST_USE bool hm_rule_tags_copy(const struct hm_label *tags, uint32_t count, bool selects_rules,
                                   struct hm_label *out, uint32_t *out_count);
