#include "core/node/module_sites.h"

#include "core/node/runtime/outgoing_requests.h"

const struct hm_state *hm_module_state_machine(const struct hm_module_ctx *ctx)
{
    return ctx->node->control.state;
}

uint64_t hm_module_submit_sites(struct hm_module_ctx *ctx, const struct hm_request_sites *request,
                                hm_ms deadline)
{
    const struct hm_message message = {.kind = HM_MSG_request_sites, .request_sites = *request};
    return hm_outgoing_submit(ctx->node, &message, HM_CALL_WRITE,
                              (uint64_t)(ctx - ctx->node->modules), deadline);
}
