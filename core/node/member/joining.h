/* Joining a cluster, as the joiner does it. The other side is control/join_requests.h. */
#pragma once

#include "core/node/shared/node_struct.h"

/* Why the join was refused, by the last answer; empty: no answer yet. */
struct hm_bytes hm_joining_why(const struct hm_node *node);
/* The same as a word for `hivemind doctor`: udp, tcp, "udp, tcp", key, name, copy or cluster. NULL:
 * another reason. */
const char *hm_joining_obstacle(const struct hm_node *node);

/* These two are called from below (struct hm_upward). */
void hm_joining_begin(struct hm_node *node);
void hm_joining_ask_soon(struct hm_node *node, const struct hm_addr *whom);

/* Sends a join, which a digest answers. Returns the number of the call, which the answer has. */
uint64_t hm_joining_ask(struct hm_node *node, const struct hm_peer *to);
/* The join was accepted: the node becomes a member as soon as its cluster is durable. */
void hm_joining_adopt(struct hm_node *node, const struct hm_joined *digest);
/* The leader tests over UDP and TCP whether it reaches this joiner, before it lets it in. */
void hm_joining_on_reach(struct hm_node *node, const struct hm_sender *sender,
                         const struct hm_message *message);
/* A node with this node's id asks to join (accidents/refuse_changed_address.c): was that this node?
 */
void hm_joining_on_moved_ask(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message);
void hm_joining_on_joined(struct hm_node *node, const struct hm_sender *sender,
                          const struct hm_message *message);
void hm_joining_on_refusal(struct hm_node *node, const struct hm_sender *sender,
                           const struct hm_message *message);
void hm_joining_become_member(struct hm_node *node);
/* A member probes this node, and so takes it for one. If this node looks for a member to ask, which
 * may all have other addresses now, it asks that one. */
void hm_joining_hear_member(struct hm_node *node, const struct hm_peer *member);
/* A connection of this node was taken, by a node with the same key on another machine. */
void hm_joining_connected(struct hm_node *node);
/* The node at this address accepts connections, but answers no frame: it has another cluster key,
 * or hangs. */
void hm_joining_unsealed(struct hm_node *node, const struct hm_addr *addr);
/* Has this process sent a join with this number? */
bool hm_joining_is_own_call(const struct hm_node *node, uint64_t call);
/* Does this answer a join that somebody else has sent in this node's name? It was made for other
 * roles than this node wants then, or refuses it as a copy of the node at its own address. */
bool hm_joining_answers_another(const struct hm_node *node, const struct hm_joined *digest);
/* Has this node asked to be let in for a second, and is not? */
bool hm_joining_is_unanswered(const struct hm_node *node);
/* A control node that this node does not trust has answered from there: `status` says so. */
void hm_joining_distrust(struct hm_node *node, const struct hm_addr *addr);
/* What keeps a node out whose join is refused with this status, as a word; NULL: it passes by
 * itself. */
const char *hm_joining_obstacle_of(uint16_t status);
