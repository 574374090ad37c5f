/* The control side of the http role: its advice after a revocation. */
#include <hivemind/control.h>

static void advise_rotation(struct hm_module_ctx *, bool was_granted,
                            struct hm_revocation_advice *advice)
{
    if (was_granted) { /* the tokens are in the machine's files, not in the records */
        hm_buf_append_text(&advice->rotate_now, "any HTTP API tokens on that machine");
    }
}

const struct hm_control_hooks hm_http_control_hooks = {
    .abi = HM_ABI, .role = "http", .revoked = advise_rotation};
