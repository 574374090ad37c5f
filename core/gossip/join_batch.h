/* Join batching. The first join after an idle period is committed immediately. During a burst,
 * joins wait up to 0.4 s and share a commit, so that thousands of nodes can join with few
 * commits and few messages per member. */
#pragma once

#include "core/base/ids.h"

/* A zeroed struct is a valid initial state. */
struct hm_join_batch {
    hm_ms since;    /* when `count` was halved last */
    uint32_t count; /* number of recent joins; at most 10,000 */
};

/* Returns how long a join that arrives now should wait for other joins, in milliseconds. */
hm_ms hm_join_batch_wait(struct hm_join_batch *batch, hm_ms now);
/* Records that `count` joins were committed together. */
void hm_join_batch_add(struct hm_join_batch *batch, hm_ms now, uint32_t count);
