/* The mark of a service that a container manages. Commands and the HTTP API cannot change such a
 * service, and the mark outlasts restarts, so the host role recognizes it even without the module
 * that sets it. */
#pragma once

#include "core/service/tags/tags.h"

/* The ID prefix of the service's first check, which is reported externally
 * (core/service/tags/check_tag.h).
 */
#define HM_CHECK_MANAGED "container "

/* Returns true if one of the tags is such a check. */
[[nodiscard]] bool hm_tags_have_managed_check(const struct hm_label *tags, uint32_t count);
