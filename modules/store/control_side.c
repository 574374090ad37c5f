/* The control side of the store role: its scope, and the loss of its last node. */
#include "modules/store/messages.h"

#include <hivemind/control.h>
#include <hivemind/records.h>

#define DATASETS_MAX 8192u /* a dropped dataset keeps its record */

static const struct hm_scope_rules scopes[] = {
    {.name = HM_STORE_SCOPE, .records_max = DATASETS_MAX},
    {0},
};

static bool has_dataset(const struct hm_module_ctx *ctx)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_module_record *record;
    struct hm_store_message message;
    for (size_t cursor = 0; (record = hm_role_next_record(ctx, HM_STORE_SCOPE, &cursor));) {
        if (hm_store_decode(record->value, HM_KIND_dataset, &arena, &message) == HM_OK &&
            message.dataset.id) {
            return true;
        }
    }
    return false;
}

static void report_lost_role(struct hm_module_ctx *ctx)
{
    if (hm_module_role_is_vacant(ctx, HM_STORE_ROLE) && has_dataset(ctx)) {
        hm_module_status_field(
            ctx, "failing role store",
            "no running node has the store role, so datasets cannot be read; hivemind "
            "role add store  # on a machine that still has the dataset files. If all "
            "such machines are lost or revoked, see hivemind help datasets");
    }
}

const struct hm_control_hooks hm_store_control_hooks = {.abi = HM_CONTROL_HOOKS_ABI,
                                                        .role = HM_STORE_ROLE,
                                                        .scopes = scopes,
                                                        .status = report_lost_role};
