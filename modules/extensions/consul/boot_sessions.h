/* Ends the sessions that a boot of this machine has left without a client: those with a node check
 * and no TTL. All functions run on the node's thread. */
#pragma once

#include <hivemind/module.h>

struct hm_boot_sessions {
    uint64_t boot_id;
    bool may_exist; /* sessions of an earlier boot may exist, so no session may be created */
    hm_ms write_at; /* earliest time of the next write */
};

/* Call this from the `start` hook. */
void hm_boot_sessions_init(struct hm_boot_sessions *sessions, struct hm_module_ctx *ctx);
/* Returns true if no session of an earlier boot remains. The node's records must be current. */
[[nodiscard]] bool hm_boot_sessions_are_ended(struct hm_boot_sessions *sessions,
                                              struct hm_module_ctx *ctx);
/* Ends the sessions once the node has current records. Sets `*has_written` after a call of
 * hm_module_write. Returns the time of the next call, or HM_NEVER. */
[[nodiscard]] hm_ms hm_boot_sessions_tick(struct hm_boot_sessions *sessions,
                                          struct hm_module_ctx *ctx, bool *has_written);
