/* Join requests: any member takes them, the leader tests the joiner and commits it as a member. */
#pragma once

#include "core/engine/join_batch.h"
#include "core/node/accidents/accidents.h"
#include "core/node/control/joiner_reach.h"
#include "core/node/shared/node_struct.h"

void hm_join_requests_on_join(struct hm_node *node, const struct hm_request *request);
/* Message `reached`: a joiner has got a test message of the leader. */
void hm_join_requests_on_reached(struct hm_node *node, const struct hm_sender *sender,
                                 const struct hm_message *message);
/* The process at the old address of a joiner answers; see accidents/refuse_changed_address.c. */
void hm_join_requests_on_moved_tell(struct hm_node *node, const struct hm_sender *sender,
                                    const struct hm_message *message);
/* On the leader: a member reaches a joiner. On any other node: the leader asks whether it does. */
void hm_join_requests_on_witness(struct hm_node *node, const struct hm_sender *sender,
                                 const struct hm_message *message);
/* The log has committed or refused a batch of joins. */
void hm_join_requests_decided(struct hm_node *node, uint64_t batch,
                              const struct hm_outcome *outcome);
/* The leader has changed. What the former leader proposed may still be committed, but the new one
 * does not know who waits for an answer. So the waiting joins are kept here, and answered when they
 * are committed. If this node is the new leader, it proposes them itself. */
void hm_join_requests_rest(struct hm_node *node);
void hm_join_requests_committed(struct hm_node *node, const struct hm_id *id);

/* ---- join_reply.c ---- */

/* The answer to a join: a digest of what the new member has to know. */

/* Appends the text by which a digest says for which roles it was made. Anybody
 * can ask in a member's name for fewer, and the member would forget the other nodes. */
void hm_join_reply_put_wanted(const struct hm_label *wanted, uint32_t count, struct hm_buf *out);
/* Sends the joiner its digest, or the reason why it is refused. */
void hm_join_reply_send(struct hm_node *node, const struct hm_join *join, enum hm_status status,
                        const char *reason);
