/* Finds splits whose versions disagree on the protocol, and subdomains that admit more clients than
 * their wildcard. */
#pragma once

#include "core/service/traffic_split.h"

#include <hivemind/module.h>

/* Applies hm_split_protocols_disagree to the current instances of the service. */
bool hm_setting_review_versions_disagree(const struct hm_module_ctx *ctx,
                                         const struct hm_name *service,
                                         const struct hm_split *split, struct hm_buf *why);
/* Returns true if, under the split, nginx uses HTTPS for an instance without that setting. The
 * split may be empty. */
bool hm_setting_review_mixes_protocols(const struct hm_module_ctx *ctx,
                                       const struct hm_name *service, const struct hm_split *split);
/* Replies to HM_SETTING_REVIEW_REQUEST. The node must have the cluster's state. */
void hm_setting_review_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request);
