/* Tells a bundled module whether the event log of a control node is up to date. */
#pragma once

#include <hivemind/module.h>

struct hm_module_log_state {
    bool exists; /* false: this node is not a control node, and the other fields are false too */
    /* The log may lack committed entries: it has not caught up with a leader since the node
     * started, or for a time that no ordinary election takes. */
    bool is_outdated;
    bool has_failed_disk; /* writes fail or hang */
};

/* Returns the current state. No hook reports a change of this state. */
[[nodiscard]] struct hm_module_log_state hm_module_log_state(const struct hm_module_ctx *ctx);
/* Returns true if this node is a control node, and is the leader of a quorum or knows a live
 * leader.
 */
[[nodiscard]] bool hm_module_has_quorum(const struct hm_module_ctx *ctx);
