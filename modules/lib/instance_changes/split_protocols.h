/* Detects versions of a service that disagree on backend-https. nginx uses HTTPS for all versions
 * as soon as one listed instance has the setting, even a drained instance or a share of 0. */
#pragma once

#include "core/service/traffic_split.h"

/* Initialize `split`, and zero the rest. */
struct hm_split_protocols {
    const struct hm_split *split;
    /* Whether any instance that the split does not exclude has announced that protocol. */
    bool has_http;
    bool has_https;
    /* For each share: whether any instance has the tag, and whether such an instance uses HTTPS. */
    bool has_instance[HM_SPLIT_TAGS_MAX];
    bool uses_https[HM_SPLIT_TAGS_MAX];
};

/* Adds the tags of one instance of the service. */
void hm_split_protocols_add(struct hm_split_protocols *protocols, const struct hm_label *tags,
                            uint32_t count);
/* Returns true if one listed version uses HTTPS and another does not. Then appends the effect and
 * the remedy to `why`, without a final period. */
bool hm_split_protocols_disagree(const struct hm_split_protocols *protocols,
                                 const struct hm_name *service, struct hm_buf *why);
