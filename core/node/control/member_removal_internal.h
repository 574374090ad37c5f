/* The private state of the subsystem `member_removal`. */
#pragma once

#include "core/gossip/roll_call.h"
#include "core/node/control/member_removal.h"

/* A graceful stop that a member has announced. The failure detector discards that knowledge when
 * the member's machine stops responding, which happens before the removal. */
struct hm_announced_stop {
    struct hm_id id;
    uint64_t boot; /* the boot that has ended */
    hm_ms until;   /* a later removal is not the result of this stop */
};

struct hm_member_removal {
    struct hm_failure_decision decision; /* the decision engine; used only on the leader */
    struct hm_roll_call roll_call;       /* replaces its inquiries in a mass failure */
    hm_ms count_at;                      /* when to count those inquiries next */
    hm_ms started_at;                    /* when this process started */
    /* When to check next whether the removal brake has expired for a host. */
    hm_ms release_at;
    /* When to check next whether the reservation of a virtual host has expired. */
    hm_ms reserved_at;
    struct hm_announced_stop *stops; /* at most one for each member */
    size_t stop_count;
};
