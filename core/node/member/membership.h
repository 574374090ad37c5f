/* Failure detection in this node: connects SWIM (core/engine/swim.h) with the node. */
#pragma once

#include "core/node/shared/node_struct.h"

/* An event of the log says that a member joined or changed, left or failed. */
void hm_membership_on_came(struct hm_node *node, const struct hm_member *member, bool joined);
void hm_membership_on_went(struct hm_node *node, const struct hm_id *id, const struct hm_name *name,
                           bool failed);
void hm_membership_on_swim(struct hm_node *node, const struct hm_sender *sender,
                           const struct hm_message *message);
/* Message `stopping`, from the member that stops, or `member_stops`, in which another node passes
 * it on. */
void hm_membership_on_stopping(struct hm_node *node, const struct hm_sender *sender,
                               const struct hm_message *message);
void hm_membership_tell_stopping(struct hm_node *node);
