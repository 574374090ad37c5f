/* A host publishes the TTL of an instance as its last tag, so that backups contain the TTL. The tag
 * is not a tag of the user, and the catalog removes it. */
#pragma once

#include "core/service/tags/tags.h"

#define HM_TTL_TAG HM_RESERVED_TAG_PREFIX "ttl="

/* Replaces the service's tags with a copy in `arena` that ends with the tag. Does nothing if the
 * service already has HM_TAGS_MAX tags. */
void hm_ttl_tag_append(struct hm_service *service, uint32_t ttl_s, struct hm_arena *arena);
/* Removes the tag, and returns the TTL in seconds. Returns 0 if the service has no valid tag. */
uint32_t hm_ttl_tag_remove(struct hm_service *service);
