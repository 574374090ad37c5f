#include "core/node/module_sites.h"

#include "core/node/runtime/outgoing_requests.h"
#include "core/private_api/restore_calls.h"
#include "core/sites/site_messages.h"
#include "core/state/sites/kept_rules.h"

#include <hivemind/control.h>

const struct hm_state *hm_module_state_machine(const struct hm_module_ctx *ctx)
{
    return ctx->node->control.state;
}

uint64_t hm_module_submit_sites(struct hm_module_ctx *ctx, const struct hm_request_sites *request,
                                hm_ms deadline)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_message message = hm_request_sites_to_message(request, &arena);
    return hm_outgoing_submit(ctx->node, &message, HM_CALL_WRITE,
                              (uint64_t)(ctx - ctx->node->modules), deadline);
}

void hm_module_prune_restore_records(struct hm_module_ctx *ctx)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_kept_report, merged);
    const struct hm_records *records = hm_module_records(ctx);
    const uint64_t now_ms = hm_module_leader_time_ms(ctx);
    hm_kept_reports_merge(&merged, records, nullptr);
    const struct hm_request_write write =
        hm_restore_plan_cleanup(records, merged.rules.records.count > 0, now_ms, &arena);
    if (now_ms && write.changes_count) {
        hm_module_propose(
            ctx, &(struct hm_module_write){(void *)write.conditions, write.conditions_count,
                                           (void *)write.changes, write.changes_count});
    }
}
