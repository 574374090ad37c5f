/* The control role's requests about traffic splits (core/service/traffic_split.h). A control node
 * validates a split, commits its record, and then polls each nginx node until that node applies the
 * split. */
#pragma once

#include <hivemind/module.h>

/* Ends the refusal of a request that has failed for lack of a quorum. */
#define HM_SPLIT_ROLLBACK_ADVICE \
    ". To roll back a canary without a quorum, run `hivemind drain NAME PORT` on its machines"

/* The first member of the role's state. A zeroed struct is valid. */
struct hm_split_requests {
    struct hm_split_change *changes;
    size_t count;
};

/* The handlers of HM_SPLIT_REQUEST_SET, _GET and _LIST. The node must have the cluster's state, and
 * the caller must have authorized a change. */
void hm_split_requests_set(struct hm_module_ctx *ctx, const struct hm_role_request *request);
void hm_split_requests_get(struct hm_module_ctx *ctx, const struct hm_role_request *request);
void hm_split_requests_list(struct hm_module_ctx *ctx, const struct hm_role_request *request);

/* The role's hooks. The tick returns the time of the next tick, or HM_NEVER. */
void hm_split_requests_on_written(struct hm_module_ctx *ctx, uint64_t write,
                                  const struct hm_reply *reply);
void hm_split_requests_on_reply(struct hm_module_ctx *ctx, uint64_t id,
                                const struct hm_reply *reply);
hm_ms hm_split_requests_tick(struct hm_module_ctx *ctx, hm_ms now);
void hm_split_requests_fini(struct hm_module_ctx *ctx);
