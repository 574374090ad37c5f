/* Finds the retained rules that add to an announcement. */
#pragma once

#include <hivemind/module.h>

/* Replies to HM_RETAINED_REVIEW_REQUEST (core/wire/setting_review.h). The node must have the
 * cluster's state. */
void hm_retained_review_on_request(struct hm_module_ctx *ctx,
                                   const struct hm_role_request *request);
/* Replies to HM_RETAINED_ROUTES_REQUEST, under the same condition. */
void hm_retained_routes_on_request(struct hm_module_ctx *ctx,
                                   const struct hm_role_request *request);
