/* Compares an instance that `hivemind announce` registers with the declared sites. */
#pragma once

#include <hivemind/module.h>

/* Replies to HM_ANNOUNCEMENT_REVIEW_REQUEST, HM_INHERITED_ROUTES_REQUEST and
 * HM_REPLACEMENT_REVIEW_REQUEST (core/wire/setting_review.h). The node must have the cluster's
 * state. */
void hm_announcement_review_on_request(struct hm_module_ctx *ctx,
                                       const struct hm_role_request *request);
