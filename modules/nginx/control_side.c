/* The control side of the nginx role. The records are described in
 * ngx_hivemind/https/certificate_records.h. */
#include "core/base/words.h"
#include <hivemind/records.h>

#include <hivemind/control.h>
#include <hivemind/federation.h>

#define CERTIFICATE_SCOPE "nginx.https"

static const struct hm_scope_rules scopes[] = {
    {.name = CERTIFICATE_SCOPE},
    {.name = "nginx" HM_CHALLENGES_SCOPE_SUFFIX, .records_max = 2048},
    {.name = HM_SCOPE_CLOSED},
    {0},
};

/* Returns true if a certificate has no order record, so that no node renews it. */
static bool has_added_certificate(const struct hm_module_ctx *ctx)
{
    const struct hm_module_record *record;
    for (size_t cursor = 0; (record = hm_role_next_record(ctx, CERTIFICATE_SCOPE, &cursor));) {
        HM_LOCAL(hm_buf, order_key);
        struct hm_bytes rest = record->key;
        struct hm_bytes kind = hm_text_word(&rest);
        struct hm_bytes site = hm_text_word(&rest);
        hm_buf_printf(&order_key, "order %.*s", HM_TEXT(site));
        if (hm_text_is(kind, "site") &&
            !hm_role_record(ctx, CERTIFICATE_SCOPE, hm_buf_view(&order_key))) {
            return true;
        }
    }
    return false;
}

static void advise_rotation(struct hm_module_ctx *ctx, bool, struct hm_revocation_advice *advice)
{
    advice->is_automatic = true;
    if (has_added_certificate(ctx)) {
        hm_buf_append_text(&advice->rotate_now, "added certificates (`hivemind https add`)");
    }
}

static const struct hm_problem_source problems = {.outage = "all virtual hosts are down"};

const struct hm_control_hooks hm_nginx_control_hooks = {.abi = HM_ABI,
                                                        .role = "nginx",
                                                        .scopes = scopes,
                                                        .revoked = advise_rotation,
                                                        .problems = &problems};
