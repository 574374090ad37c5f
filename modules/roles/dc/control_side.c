/* The control side of the dc role: its scopes, the loss of its last node, and its advice after a
 * revocation. */

#include "modules/roles/dc/gips.h"

#include <hivemind/control.h>

/* The limits are at least twice the role's own limits, so that a user sees the command's error
 * message instead. Events omit the state, which `hivemind dc list` shows. */
static const struct hm_scope_rules scopes[] = {
    {.name = HM_DC_SCOPE, .records_max = 512, .is_secret = true},
    {.name = HM_GIP_SCOPE, .records_max = 512},
    {.name = HM_DC_DNS_SCOPE, .records_max = 16384, .is_bulk = true},
    {.name = HM_DC_SUMMARY_SCOPE, .records_max = 2, .is_secret = true},
    {.name = HM_DC_CHALLENGES_SCOPE, .records_max = 2, .is_secret = true},
    {0},
};

static void report_lost_role(struct hm_module_ctx *ctx)
{
    size_t cursor = 0;
    if (hm_module_role_is_vacant(ctx, "dc") && hm_role_next_record(ctx, HM_GIP_SCOPE, &cursor)) {
        hm_module_status_field(
            ctx, "failing role dc",
            "no node has the dc role, so GIPs keep their last addresses and cannot fail over; "
            "hivemind role add dc  # on a machine whose configuration has a `dc` section");
    }
}

static void advise_rotation(struct hm_module_ctx *, bool was_granted,
                            struct hm_revocation_advice *advice)
{
    if (was_granted) { /* the federation key is in the machine's files, not in the records */
        hm_buf_append_text(&advice->rotate_now, "the federation key");
    }
}

const struct hm_control_hooks hm_dc_control_hooks = {.abi = HM_ABI,
                                                     .role = "dc",
                                                     .scopes = scopes,
                                                     .status = report_lost_role,
                                                     .revoked = advise_rotation};
