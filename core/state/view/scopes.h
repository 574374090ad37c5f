/* Record scopes: the role that owns a scope, and the rules that modules declare for their scopes
 * (hivemind/control.h). The state machine uses only the names, because the declared rules can
 * differ between nodes. */
#pragma once

#include "core/wire/message.h"

#include <hivemind/control.h>

/* The named logs (core/node/log_management/log_records.h). */
#define HM_SCOPE_LOGS    "control.logs"
#define HM_SCOPE_LOG_IDS "control.log_ids"

#define HM_CONTROL_SIDES_MAX 64u

/* The control sides of the installed modules. A zeroed struct is empty. */
struct hm_control_sides {
    struct hm_control_side {
        struct hm_name module;
        const struct hm_control_hooks *hooks;
    } items[HM_CONTROL_SIDES_MAX];
    size_t count;
};

/* Returns true if the scope has the form ROLE.NAME, and then stores ROLE in `role` unless that is
 * NULL. Any other scope belongs to the core, or is shared by the roles in auth.writers. */
bool hm_scope_role(const struct hm_name *scope, struct hm_name *role);

/* Returns the declared rules of a scope ROLE.NAME, or NULL if there are none. If several modules
 * declare the scope, the first declaration applies. `sides` may be NULL. */
const struct hm_scope_rules *hm_scope_find_rules(const struct hm_control_sides *sides,
                                                 const struct hm_name *scope);

/* Replaces the limits in `write` with the limits of the scopes that it changes. The leader calls
 * this function before it appends a write, so that every voter applies the same limits. The list
 * is allocated in `arena`. */
void hm_scope_stamp_limits(const struct hm_control_sides *sides, struct hm_request_write *write,
                           struct hm_arena *arena);
