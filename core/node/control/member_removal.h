/* Removes failed members. The leader decides based on the observers' reports, and commits the
 * removal. */
#pragma once

#include "core/gossip/failure_decision.h"
#include "core/node/runtime/node_struct.h"

/* Returns true if the timer of the removal brake is paused. A leader that has lost all other
 * members may itself be the partitioned node. If that leader is not a consumer, the timer starts
 * when the next member returns. That member may be a DNS server that was declared failed but
 * kept serving. */
bool hm_member_removal_holds_brake(const struct hm_node *node);
/* On the leader, handles an observer's message `report` or `suspect`. Ignores outdated reports. */
void hm_member_removal_on_report(struct hm_node *node, const struct hm_sender *sender,
                                 const struct hm_message *message);
/* Returns true if this is a control node without a leader, and the report is not outdated. */
bool hm_member_removal_is_undecided(const struct hm_node *node, struct hm_report report);
/* Returns the value that observers send in the field `joined` of a failure report. The value
 * binds the report to the probed address, because an attacker can give a plain host a false
 * address for a member, and the host would then report that member as failed. */
uint64_t hm_member_removal_mark_of(uint64_t joined, const struct hm_addr *probed);

/* On a control node, records that a member has announced a graceful stop. If the member is removed
 * before it restarts, the event is `member_stopped` instead of `member_failed`. */
void hm_member_removal_note_stop(struct hm_node *node, const struct hm_member_stops *stop);
/* Discards the member's graceful stop if `incarnation` belongs to a later boot. The log does not
 * record every restart of a plain host. */
void hm_member_removal_note_incarnation(struct hm_node *node, const struct hm_id *id,
                                        uint64_t incarnation);

/* Returns true if this node leads a cluster that is large enough for a roll call. */
bool hm_member_removal_may_hold_roll_call(const struct hm_node *node);

/* Records a sign that a member has not failed: an authenticated frame, or the announcement of a
 * stop. A roll call then leaves the member to the ordinary rules. */
void hm_member_removal_note_contact(struct hm_node *node, const struct hm_id *id);

/* Discards the failure reports about the member `id`. */
void hm_member_removal_forget_member(struct hm_node *node, const struct hm_id *id);
/* Discards all failure reports, because this node is no longer the leader. */
void hm_member_removal_clear_reports(struct hm_node *node);
/* Proposes the removal of failed members, in batches (struct hm_removal_batch). Reorders `gone`. */
void hm_member_removal_propose(struct hm_node *node, struct hm_node_ref *gone, uint32_t count);
