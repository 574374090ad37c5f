/* The tag of an instance that serves a directory (`announce --files`). */
#pragma once

#include "core/service/tags/tags.h"

/* The tag reserves the port for its service. It does not make nginx read any file. */
#define HM_FILES_TAG HM_RESERVED_TAG_PREFIX "files"
/* The path of the health check of `--files`. */
#define HM_BLOCK_READY_PATH "/.hivemind/ready"
/* Followed by the name of a service, a path for which only the ready block of that service returns
 * status 204. */
#define HM_BLOCK_SERVICE_PATH "/.hivemind/service/"

[[nodiscard]] static inline bool hm_tags_have_files(const struct hm_label *tags, uint32_t count)
{
    return HM_FIND(tags, count, tag, hm_name_is(&tag->name, HM_FILES_TAG)) != nullptr;
}
