/* Keeps a member's trusted list up to date, and waits for roles that are not authorized yet. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Handle the messages trusted_query and trusted_nodes. */
void hm_trust_sync_on_request(struct hm_node *node, const struct hm_sender *sender,
                              const struct hm_message *message);
void hm_trust_sync_on_list(struct hm_node *node, const struct hm_sender *sender,
                           const struct hm_message *message);
/* Returns true if this response to a join may be processed. A consumer's digest is accepted only
 * if no control node has responded for a second, and only for this node's cluster and
 * generation. A digest that claims to be complete (`is_complete`) is accepted only from a trusted
 * control node. */
HM_MUST_USE bool hm_trust_sync_accepts_digest(struct hm_node *node, const struct hm_sender *sender,
                                              const struct hm_joined *digest);
/* Schedules a refresh of the trusted list, because an event reports that the list has changed. */
void hm_trust_sync_on_event(struct hm_node *node, const struct hm_event *event);
/* Schedules a refresh of the trusted list if an event about this member affects the list. A new
 * consumer belongs in the list, because it may be the only node that can admit this node after a
 * restart. */
void hm_trust_sync_on_member(struct hm_node *node, const struct hm_event *event,
                             const struct hm_member *member);
/* Appends the roles that await authorization to `roles`, each preceded by a space. Returns false
 * if there are none. */
bool hm_trust_sync_waits(const struct hm_node *node, struct hm_buf *roles);
