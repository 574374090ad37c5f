/* The private state of the subsystem `known_members`. */
#pragma once

#include "core/node/member/known_members.h"

struct hm_known_members {
    /* The slice has changed, or the members with roles that this node needs have changed. */
    bool changed;
    /* The streams that are held open; no address: unused slot. */
    struct hm_addr held[HM_NODE_HELD_STREAMS];
    hm_ms fresh_at; /* when to request a new slice from a control node; HM_NEVER: not needed */
    /* When an isolated node starts to contact the addresses under `join` too; HM_NEVER: not
     * isolated. */
    hm_ms seek_at;
    hm_ms follow_at;    /* earliest time to contact a control node at a new address again */
    hm_ms behind_until; /* earliest time at which a lagging feed triggers another refresh */
    uint64_t fresh_call;
    uint64_t first_call;    /* the first attempt of the current urgent refresh; 0: none */
    uint64_t answered_call; /* `fresh_call` when the last response was accepted */
    uint32_t fresh_tries;
    bool fresh_can_wait; /* the current slice is complete, so the node just keeps retrying */
    /* Since when the control nodes have had fewer events than this node; 0: they are not behind. */
    hm_ms stale_digests_since;
    /* This node's position in feed `members`, and its last join, at `stale_digests_since`. */
    struct hm_feed_position disputed_position;
    uint64_t disputed_call;
    /* No control node sent a complete slice, so this node rejoined, and has not received a
     * complete slice since. The node does not rejoin a second time for this reason. */
    bool fresh_by_joining;
};
