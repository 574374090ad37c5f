/* The slice: the members that this node knows, watches, and exchanges events with. Control nodes
 * know all members. */
#pragma once

#include "core/node/shared/node_struct.h"

/* A node keeps a stream open to this many of the members that it watches: the end of a stream tells
 * at once that the process at the other end died. */
#define HM_NODE_HELD 2u

struct hm_slices {
    /* The slice changed, or the members with roles that this node needs. */
    bool changed;
    struct hm_addr held[HM_NODE_HELD]; /* the streams that are held now; no address: free place */
    hm_ms fresh_at; /* when to ask a control node for a whole new slice; HM_NEVER: none is needed */
    /* When a cut-off node starts to ask addresses under join: as well; HM_NEVER: not cut off. */
    hm_ms seek_at;
    hm_ms follow_at;    /* when a control node at another address may be asked again */
    hm_ms behind_until; /* a feed that is behind again gets no fresh slice earlier */
    uint64_t fresh_call;
    uint64_t answered_call; /* `fresh_call` when the last answer was taken */
    uint32_t fresh_tries;
    bool fresh_can_wait; /* the present slice is whole: this node asks on until it is answered */
    /* Since when control nodes know of fewer events than this node; 0: they do not. */
    hm_ms outrun_since;
    /* No control node answered with a whole slice, so this node joined again, and has got no whole
     * slice since. It does not join again for that. */
    bool fresh_by_joining;
};

/* A member joined, or changed. False: this node does not need to know it, and has forgotten it. */
bool hm_known_members_add(struct hm_node *node, const struct hm_member *member, bool joined);
void hm_known_members_remove(struct hm_node *node, const struct hm_id *id);
/* Every event of feed `members` up to this position has been applied. */
void hm_known_members_reach(struct hm_node *node, uint64_t position);
/* The members were replaced as a whole, by a snapshot or a digest, not by events. */
void hm_known_members_reload(struct hm_node *node);
/* For nodes outside the control plane: replaces the known members by those of a digest, the answer
 * to a join. */
void hm_known_members_take_digest(struct hm_node *node, const struct hm_joined *digest);
void hm_known_members_on_slice(struct hm_node *node, const struct hm_sender *sender,
                               const struct hm_message *message);
/* Has a whole new slice fetched from the control plane, now or within twice this time. */
void hm_known_members_want_fresh(struct hm_node *node, hm_ms later);
/* Is the digest older than what this node knows? For some seconds it is refused then, since control
 * nodes catch up. After that this node was told false events, and goes back to the digest. */
bool hm_known_members_outrun(struct hm_node *node, const struct hm_joined *digest);

/* ---- readiness.c ---- */

/* The roles that this node's own roles require: is a live node of each there? */

/* Members with roles were found dead or alive, joined or left: check the required roles again. */
void hm_required_roles_look(struct hm_node *node);
/* A required role without a live node; NULL: nothing is missing. */
const char *hm_required_roles_missing(const struct hm_node *node);

/* ---- slice_refresh.c ---- */

/* Fetches a whole new slice from the control plane when events cannot repair the present one. */

/* Most of the members that this node watches do not answer. After 10 s it asks for a slice. */
void hm_slice_refresh_note_cut_off(struct hm_node *node, bool cut_off);
/* Brings the planned renewal forward, which also asks under join:. */
void hm_slice_refresh_renew_soon(struct hm_node *node);
/* A member has sent a probe. A control node at a new address is asked there: the event of its move
 * may have no other way to this node. */
void hm_slice_refresh_hear_member(struct hm_node *node, const struct hm_sender *sender);
/* True: the digest answered the question for a whole slice, and was used. */
bool hm_slice_refresh_on_digest(struct hm_node *node, const struct hm_joined *digest);
