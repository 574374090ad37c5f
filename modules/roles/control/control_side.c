/* The control side of the control role: the scope of the pauses (core/sites/service_pause.h). */
#include "core/sites/service_pause.h"

#include <hivemind/control.h>

static constexpr uint32_t PAUSES_MAX = 256;

static void describe_pause(struct hm_bytes, struct hm_bytes value, struct hm_buf *out)
{
    const struct hm_pause pause = hm_pause_read(value);
    hm_pause_describe(&pause, out);
}

static const struct hm_scope_rules scopes[] = {
    {.name = HM_SCOPE_PAUSES, .records_max = PAUSES_MAX, .describe = describe_pause},
    {},
};

const struct hm_control_hooks hm_control_control_hooks = {
    .abi = HM_ABI, .role = "control", .scopes = scopes};
