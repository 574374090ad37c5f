/* The tags in which Hivemind stores its own data. Text output hides these tags; JSON, DNS and the
 * Consul API do not. docs/reference/compatibility.md lists them. */
#pragma once

#include "core/service/tags/tags.h"

/* A host has no declarations. `announce` therefore appends this tag to its request if all previous
 * and new virtual hosts of the instance are declared. The host removes the tag. */
#define HM_DECLARED_SITES_TAG HM_RESERVED_TAG_PREFIX "declared-sites"

/* Returns true if a complete tag of a service or host is internal. */
[[nodiscard]] bool hm_tag_is_internal(const char *tag);

/* Appends the tags that are not internal, with `separator` between them. */
void hm_tags_print_visible(const struct hm_label *tags, uint32_t count, const char *separator,
                           struct hm_buf *out);

/* Appends "relay to ADDRESS" or "files" for an instance that is a service block of nginx. Appends
 * nothing for any other instance. */
void hm_tags_describe_block(const struct hm_label *tags, uint32_t count, struct hm_buf *out);
