/* A member follows the list of trusted nodes, and waits for roles that are not
 * allowed to it yet. */
#pragma once

#include "core/node/shared/node_struct.h"

/* The messages trusted_ask and trusted_nodes. */
void hm_follow_trust_on_ask(struct hm_node *node, const struct hm_sender *sender,
                            const struct hm_message *message);
void hm_follow_trust_on_list(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message);
/* Does this answer to a join count? A consumer's does only when no control node has answered for a
 * second, and tells of no other cluster or generation. One that says that its sender knows all
 * members counts from a control node alone. */
HM_MUST_USE bool hm_follow_trust_takes_digest(struct hm_node *node, const struct hm_sender *sender,
                                              const struct hm_joined *digest);
/* An event says that the list has changed. */
void hm_follow_trust_on_event(struct hm_node *node, const struct hm_event *event);
/* An event is about this member. A new consumer belongs into the list: when this node starts again,
 * it may be the only one that can let it in. */
void hm_follow_trust_on_member(struct hm_node *node, const struct hm_event *event,
                               const struct hm_member *member);
/* Appends the roles that this node waits for, each behind a space. False: there are none. */
bool hm_follow_trust_waits(const struct hm_node *node, struct hm_buf *roles);
