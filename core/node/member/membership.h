/* Failure detection: connects the SWIM engine (core/gossip/swim.h) to the node. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Handle the log events that report that a member has joined or changed, or was removed.
 * `kind` is the kind of the event. */
void hm_membership_on_member_updated(struct hm_node *node, const struct hm_member *member,
                                     bool joined);
void hm_membership_on_member_removed(struct hm_node *node, const struct hm_id *id,
                                     const struct hm_name *name, enum hm_message_kind kind);
void hm_membership_on_swim(struct hm_node *node, const struct hm_sender *sender,
                           const struct hm_message *message);
/* Handles an observer's message `report`. */
void hm_membership_on_report(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message);
/* Handles the message `stopping` from a member that is stopping, or the message `member_stops`,
 * with which another node relays that announcement. */
void hm_membership_on_stopping(struct hm_node *node, const struct hm_sender *sender,
                               const struct hm_message *message);
/* Announces this node's stop and its grace period to its observers and the control nodes. */
void hm_membership_notify_stopping(struct hm_node *node);
