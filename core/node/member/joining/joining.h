/* The joining node's side of a join. control/join_requests.h is the cluster's side. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Returns the reason for the last rejected join. The reason is empty if there was no response
 * yet. */
struct hm_bytes hm_joining_refusal_reason(const struct hm_node *node);
/* Returns that reason as a keyword for `hivemind doctor`: udp, tcp, "udp, tcp", key, trust,
 * allow, name, copy or cluster. Returns NULL for any other reason. */
const char *hm_joining_obstacle(const struct hm_node *node);
/* Returns what hm_joining_refusal_reason() reports and proposes, as a mask of enum
 * hm_node_condition. */
unsigned hm_joining_conditions(const struct hm_node *node);
/* Returns true if a trusted control node has rejected the join because this node's key is revoked.
 * The text of the reason is no evidence of that: anyone with the cluster key can supply it. */
bool hm_joining_is_revoked(const struct hm_node *node);
/* Returns true if a trusted control node has rejected the join because another machine runs with
 * this node's identity. The obstacle `copy` is weaker: it also covers a denial by a middleware. */
bool hm_joining_is_clone(const struct hm_node *node);

/* Implement the callbacks `joins` and `schedule_join` of struct hm_node_callbacks. */
void hm_joining_begin(struct hm_node *node);
void hm_joining_send_soon(struct hm_node *node, const struct hm_addr *destination);

/* Sends a join request. Returns the call id, which the response (a digest) will contain. */
uint64_t hm_joining_send(struct hm_node *node, const struct hm_peer *to);
/* Applies an accepted join. The node becomes a member as soon as its cluster id is durable. */
void hm_joining_adopt(struct hm_node *node, const struct hm_joined *digest);
/* Responds to the UDP and TCP probes with which the leader tests this node before admitting it. */
void hm_joining_on_reach(struct hm_node *node, const struct hm_sender *sender,
                         const struct hm_message *message);
/* Responds to the question whether a join with this node's id was sent by this process
 * (cluster_repair/clone_detection.c). */
void hm_joining_on_moved_query(struct hm_node *node, const struct hm_sender *sender,
                               const struct hm_message *message);
void hm_joining_on_joined(struct hm_node *node, const struct hm_sender *sender,
                          const struct hm_message *message);
void hm_joining_on_refusal(struct hm_node *node, const struct hm_sender *sender,
                           const struct hm_message *message);
/* Enters phase MEMBER, and starts the initial sync if this node is a consumer. */
void hm_joining_become_member(struct hm_node *node);
/* Handles a probe from a member, which evidently considers this node a member too. If this node
 * is joining, it sends a join to that member, because all other known addresses may have
 * changed. */
void hm_joining_on_member(struct hm_node *node, const struct hm_peer *member);
/* Records that a node on another machine, with the same cluster key, has accepted a connection. */
void hm_joining_connected(struct hm_node *node);
/* Records that a connection was refused or has timed out, so a node is down rather than busy. */
void hm_joining_unreachable(struct hm_node *node);
/* Records that the node at this address accepts connections but answers no frames. That node has
 * another cluster key, or is hung. */
void hm_joining_unsealed(struct hm_node *node, const struct hm_addr *addr);
/* Returns true if this process has sent a join with this call id. */
bool hm_joining_is_own_call(const struct hm_node *node, uint64_t call);
/* Returns true if the digest responds to a join that someone else sent in this node's name. Such
 * a digest was made for other roles than this node requests, or rejects this node as a clone of
 * the node at its own address. */
bool hm_joining_is_foreign_digest(const struct hm_node *node, const struct hm_joined *digest);
/* Returns true if this node has been joining for at least a second without being admitted. */
bool hm_joining_is_unanswered(const struct hm_node *node);
/* Records that an untrusted control node responded from `addr`, for `hivemind status`. */
void hm_joining_distrust(struct hm_node *node, const struct hm_addr *addr);
/* Returns the call id of the latest join, or 0. Later joins have higher ids. */
uint64_t hm_joining_last_call(const struct hm_node *node);
