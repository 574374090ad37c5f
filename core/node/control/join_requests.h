/* Join requests. Any member accepts a join, and the leader probes the joining node and commits
 * it as a member. */
#pragma once

#include "core/gossip/join_batch.h"
#include "core/node/cluster_repair/cluster_repair.h"
#include "core/node/control/join_reachability.h"
#include "core/node/control/unadmitted_nodes.h"
#include "core/node/runtime/node_struct.h"

void hm_join_requests_on_join(struct hm_node *node, const struct hm_request *request);
/* Handles the message `reached`, with which a joining node acknowledges a probe. */
void hm_join_requests_on_reached(struct hm_node *node, const struct hm_sender *sender,
                                 const struct hm_message *message);
/* Handles the response from the process at a joining node's old address; see
 * cluster_repair/clone_detection.c. */
void hm_join_requests_on_moved_reply(struct hm_node *node, const struct hm_sender *sender,
                                     const struct hm_message *message);
/* Handles the message `witness`. On the leader, the message reports that a member can reach a
 * joining node. On any other node, it is the leader's request to probe that joining node. */
void hm_join_requests_on_witness(struct hm_node *node, const struct hm_sender *sender,
                                 const struct hm_message *message);
/* Handles a batch of joins that the log has committed or rejected. */
void hm_join_requests_decided(struct hm_node *node, uint64_t batch,
                              const struct hm_outcome *outcome);
/* Handles a change of leader. Proposals of the former leader may still be committed, but the new
 * leader does not know who is waiting for a response. This node therefore retains the waiting
 * joins, and responds when they are committed. If this node is the new leader, it proposes them
 * itself. */
void hm_join_requests_on_leader_change(struct hm_node *node);
/* Responds to a waiting join of member `id` that was committed outside this node's batches. */
void hm_join_requests_committed(struct hm_node *node, const struct hm_id *id);
/* Returns true if this node cannot keep up with the joins; see join_shedding.h. */
bool hm_join_requests_is_overloaded(const struct hm_node *node);
/* Returns the former members whose joins this node has refused in the last minute; see
 * unadmitted_nodes.h. The list belongs to the node, and is valid until the node's next input. */
const struct hm_unadmitted_nodes *hm_join_requests_list_unadmitted(struct hm_node *node);

/* ---- join_reply.c ---- */

/* The digest: the response to a join, with the state that a new member needs. */

/* Appends the text that records for which roles a digest was made. An attacker could request a
 * digest in a member's name with fewer roles, and the member would then drop the other nodes. */
void hm_join_reply_put_wanted(const struct hm_label *wanted, uint32_t count, struct hm_buf *out);
/* Sends the digest to the joining node, or the reason for a rejection if `status` is not HM_OK. */
void hm_join_reply_send(struct hm_node *node, const struct hm_join *join, enum hm_status status,
                        const char *reason);

/* Returns the state of the check whether this node, as the only voter, is a clone of a node at its
 * old address. The caller runs the check; hm_join_requests_on_moved_reply() records the response.
 */
struct hm_former_address *hm_join_requests_former_address(struct hm_node *node);
