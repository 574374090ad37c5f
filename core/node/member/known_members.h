/* The slice is a node's partial view of the membership: the members that the node knows,
 * monitors, and exchanges events with. Control nodes know all members. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Number of monitored members to which a node keeps a stream open. A closed stream shows
 * immediately that the peer's process has exited. */
#define HM_NODE_HELD_STREAMS 2u

/* Returns true if the member's committed boot is later than the boot that this node's failure
 * detector last reached. The leader ignores reports about such an earlier boot. */
bool hm_known_members_has_missed_restart(const struct hm_node *node,
                                         const struct hm_member *member);

/* Updates the slice after a member has joined or changed. Returns false if this node does not
 * need the member, and has dropped it from the view. */
bool hm_known_members_add(struct hm_node *node, const struct hm_member *member, bool joined);
void hm_known_members_remove(struct hm_node *node, const struct hm_id *id);
/* Records that all events of feed `members` up to `position` have been applied. */
void hm_known_members_reach(struct hm_node *node, uint64_t position);
/* Updates the slice after a snapshot or a digest has replaced all members. */
void hm_known_members_reload(struct hm_node *node);
/* On a node outside the control plane, replaces the known members with the members in a digest
 * (the response to a join). */
void hm_known_members_apply_digest(struct hm_node *node, const struct hm_joined *digest);
/* Handles neighbors_query and neighbors_reply, with which neighbors fill the gaps in their slices.
 */
void hm_known_members_on_slice(struct hm_node *node, const struct hm_sender *sender,
                               const struct hm_message *message);
/* Schedules a request for a new slice from the control plane, after a random delay between
 * `later` and twice `later`. */
void hm_known_members_schedule_refresh(struct hm_node *node, hm_ms later);
/* Returns true if the digest must be ignored because it is older than this node's view. That
 * applies only for a few seconds, while the control nodes catch up. After that, this node
 * accepts the digest. It concludes that it has received invalid events only if the digest lacks
 * events that this node had before it sent the request. `last_call` is hm_joining_last_call(). */
bool hm_known_members_is_digest_stale(struct hm_node *node, const struct hm_joined *digest,
                                      uint64_t last_call);
/* Returns true if the partial view has changed, and the subsystem has not processed the change yet.
 */
bool hm_known_members_has_changes(const struct hm_node *node);
/* Schedules a request for a new partial view because a feed lags. Consecutive requests for this
 * reason are at least `interval` ms apart. */
void hm_known_members_refresh_limited(struct hm_node *node, hm_ms interval);
/* Cancels the scheduled requests for a new partial view. */
void hm_known_members_cancel_refresh(struct hm_node *node);
/* Returns true if `call` identifies the pending request for a new partial view. */
bool hm_known_members_is_refresh_call(const struct hm_node *node, uint64_t call);

/* ---- readiness.c ---- */

/* Tracks whether each role that this node's roles require has a live node. */

/* Schedules a check of the required roles, after members have failed, recovered, joined or left. */
void hm_required_roles_schedule_check(struct hm_node *node);
/* Returns a required role that has no live node, or NULL. */
const char *hm_required_roles_missing(const struct hm_node *node);

/* ---- view_refresh.c ---- */

/* Fetches a new slice from the control plane when events cannot repair the current slice. */

/* Records whether most of the monitored members are unresponsive. After 10 s in that state,
 * requests a new slice. */
void hm_view_refresh_note_partition(struct hm_node *node, bool cut_off);
/* Brings the scheduled renewal forward. A renewal also contacts the addresses under `join`. */
void hm_view_refresh_renew_soon(struct hm_node *node);
/* Handles a probe from a member. If the sender is a control node at a new address, requests a
 * slice from that address, because the event about the address change may have no other path to
 * this node. */
void hm_view_refresh_on_member(struct hm_node *node, const struct hm_sender *sender);
/* Returns true if the digest is the response to a request for a new slice, and was applied. */
bool hm_view_refresh_on_digest(struct hm_node *node, const struct hm_joined *digest);
