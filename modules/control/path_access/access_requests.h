/* Replies to the requests of core/wire/setting_review.h about access to paths. The node must have
 * the cluster's state. */
#pragma once

#include <hivemind/module.h>

/* HM_RETAINED_DENIALS_REQUEST */
void hm_retained_denials_on_request(struct hm_module_ctx *ctx,
                                    const struct hm_role_request *request);
/* HM_RESTRICTIONS_REQUEST */
void hm_restrictions_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request);
/* HM_OPENED_PATHS_REQUEST */
void hm_opened_paths_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request);
