/* The control side of the http role: its scopes, and its advice after a revocation. */
#include "core/state/consul_records.h"

#include <hivemind/control.h>

static const struct hm_scope_rules scopes[] = {
    {.name = HM_SCOPE_KEYS, .records_max = 8192, .is_secret = true},
    {.name = HM_SCOPE_KEY_SESSIONS, .records_max = 2048, .is_secret = true},
    {.name = HM_SCOPE_KEY_DELAYS, .is_secret = true},
    {0},
};

static void advise_rotation(struct hm_module_ctx *, bool was_granted,
                            struct hm_revocation_advice *advice)
{
    if (was_granted) { /* the tokens are in the machine's files, not in the records */
        hm_buf_append_text(&advice->rotate_now, "its HTTP API tokens, if any");
    }
}

const struct hm_control_hooks hm_http_control_hooks = {
    .abi = HM_CONTROL_HOOKS_ABI, .role = "http", .scopes = scopes, .revoked = advise_rotation};
