/* The private state of the subsystem `member_removal`. */
#pragma once

#include "core/node/control/member_removal.h"

struct hm_member_removal {
    struct hm_failure_decision decision; /* the decision engine; used only on the leader */
    hm_ms started_at;                    /* when this process started */
    /* When to check next whether the removal brake has expired for a host. */
    hm_ms release_at;
    /* When to check next whether the reservation of a virtual host has expired. */
    hm_ms reserved_at;
};
