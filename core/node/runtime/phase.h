/* The lifecycle phases of a node, and the only functions that change the phase.
 *
 *                           BOOTSTRAPPING
 *                             ^        \
 *                            /          v
 *     NEW -> IDENTIFYING -> JOINING -> ADOPTING -> MEMBER -> LEAVING
 *                              ^                    |  ^        |
 *                              +---- was removed ---+  +--------+ not committed
 *
 * After a restart, a node goes from IDENTIFYING to the phase that its data directory implies. A
 * control node that was excluded from a recovery stays FENCED, and enters ADOPTING if it is
 * recovered itself. STOPPING and then STOPPED can follow every phase. The table in phase.c lists
 * all transitions. */
#pragma once

#include "core/node/node.h"

enum hm_node_phase {
    HM_PHASE_NEW,
    HM_PHASE_IDENTIFYING,   /* persisting its identity, before it joins or resumes */
    HM_PHASE_JOINING,       /* sending join requests, to be admitted or to get a digest */
    HM_PHASE_BOOTSTRAPPING, /* bootstrapping: committing the cluster's first events */
    HM_PHASE_ADOPTING,      /* the join was accepted; persisting the cluster id */
    HM_PHASE_MEMBER,
    HM_PHASE_FENCED,   /* a control node that found another generation; serves nothing */
    HM_PHASE_LEAVING,  /* has requested its removal from the cluster */
    HM_PHASE_STOPPING, /* has notified its observers, and is flushing its queues */
    HM_PHASE_STOPPED,
    HM_PHASE_COUNT,
};

/* Enters a phase, and logs the transition with `why`. No other code writes node->phase. Entering
 * JOINING resets the backoff, FENCED notifies the roles, and STOPPED notifies the adapter. A
 * transition that is not in the table fails an assertion. */
void hm_phase_enter(struct hm_node *node, enum hm_node_phase phase, const char *why);
/* Shuts the node down. The node stays in LEAVING or STOPPING until `at` has passed and its files
 * are written, or enters STOPPED immediately. The adapter then receives `status`. Does nothing
 * if the node has already stopped. */
void hm_phase_end(struct hm_node *node, enum hm_node_phase phase, enum hm_status status, hm_ms at,
                  const char *why);
