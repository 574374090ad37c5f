/* The control role's requests about pauses (core/sites/service_pause.h). */
#pragma once

#include <hivemind/module.h>

/* The handlers of HM_PAUSE_REQUEST_SET and _LIST. The node must have the cluster's state, and the
 * caller must have authorized a change. */
void hm_pause_requests_set(struct hm_module_ctx *ctx, const struct hm_role_request *request);
void hm_pause_requests_list(struct hm_module_ctx *ctx, const struct hm_role_request *request);
