/* Tells a site command what its changes would do. */
#pragma once

#include <hivemind/module.h>

/* Replies to HM_SITE_REQUEST_REVIEW. The node must have the cluster's state. */
void hm_site_review_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request);
