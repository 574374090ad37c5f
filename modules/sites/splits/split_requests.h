/* The control role's requests about traffic splits (core/service/traffic_split.h). A control node
 * validates a split, and changes it through confirmed_changes.h. */
#pragma once

#include <hivemind/module.h>

/* Ends the refusal of a request that has failed for lack of a quorum. */
#define HM_SPLIT_ROLLBACK_ADVICE \
    ". To roll back a canary without a quorum, run `hivemind drain NAME PORT` on its machines"

/* The handlers of HM_SPLIT_REQUEST_SET, _GET and _LIST. The node must have the cluster's state, and
 * the caller must have authorized a change. */
void hm_split_requests_set(struct hm_module_ctx *ctx, const struct hm_role_request *request);
void hm_split_requests_get(struct hm_module_ctx *ctx, const struct hm_role_request *request);
void hm_split_requests_list(struct hm_module_ctx *ctx, const struct hm_role_request *request);
