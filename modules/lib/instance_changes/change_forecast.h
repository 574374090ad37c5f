/* Predicts the instances that this host has after a request. No I/O. */
#pragma once

#include "core/wire/message.h"

[[nodiscard]] static inline bool hm_change_is_drain(const struct hm_message *request)
{
    return request->kind == HM_MSG_change_instance && request->change_instance.what == HM_DRAIN;
}

/* Returns the listing `before` as `request` would change it. `request` is an announcement, a drain
 * or a withdrawal, and `fixed` is the reply to HM_FIXED_INSTANCES_REQUEST. A new instance is not
 * added, and a replaced instance keeps its condition and its `sites`. The result points into
 * `before`, `request` and `arena`. */
[[nodiscard]] struct hm_instances_reply hm_change_forecast(const struct hm_instances_reply *before,
                                                           const struct hm_message *request,
                                                           struct hm_bytes fixed,
                                                           struct hm_arena *arena);
