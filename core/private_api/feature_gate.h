/* Lets a bundled module refuse a feature that members with an older release would ignore. */
#pragma once

#include <hivemind/module.h>

/* Returns true if the cluster has not committed the feature level `level` (core/wire/feature.h),
 * and appends an error with the names of the older members to `why`. `what` is a noun phrase, such
 * as "a traffic split". See hm_node_refuses_feature for a node that has not learned the level yet.
 * The status of such a refusal is HM_WRONG_FEATURE. */
HM_MUST_USE bool hm_module_refuses_feature(const struct hm_module_ctx *ctx, uint32_t level,
                                           const char *what, struct hm_buf *why);
