/* A host publishes the number of its instances that have expired since its node started, as its
 * last tag. A reader of the events can thus distinguish an expiry from a withdrawal. The tag is not
 * a tag of the user, and the catalog removes it. Since feature level 13. */
#pragma once

#include "core/service/tags/tags.h"

#define HM_EXPIRY_TAG HM_RESERVED_TAG_PREFIX "expiries="

/* Returns the tag for `count`. */
[[nodiscard]] struct hm_name hm_expiry_tag_make(uint64_t count);
/* Removes the tag, and returns its number. Returns 0 if the host has no valid tag. */
uint64_t hm_expiry_tag_remove(struct hm_host_config *config);
