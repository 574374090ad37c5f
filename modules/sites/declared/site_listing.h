/* Lists the sites in the cluster's records. */
#pragma once

#include <hivemind/module.h>

/* Replies to HM_SITE_REQUEST_LIST (core/wire/site_requests.h). The node must have the cluster's
 * state. */
void hm_site_listing_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request);
/* Likewise replies to HM_SITE_REQUEST_CHECK_NAMES. */
void hm_site_listing_check_names(struct hm_module_ctx *ctx, const struct hm_role_request *request);
