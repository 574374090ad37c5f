/* The generation of the event log that a node follows, and refusals of peers in another one. */
#pragma once

#include "core/engine/effect.h"
#include "core/node/node.h"

/* The number in the unencrypted header of each frame, made of the cluster and the generation of its
 * log. Between two generations only joins and refusals are let through. */
uint64_t hm_generation_mark(const struct hm_node *node);
void hm_generation_take(struct hm_node *node, uint64_t generation);
/* Does this node take part in its event log? A fenced node does not vote, lead or commit, not even
 * entries that it proposed before or could commit alone. Its logs stand still from the start on. */
bool hm_generation_heeds_log(const struct hm_node *node);
/* Why a fenced node serves nothing, as a sentence. */
const char *hm_generation_fence_text(void);
/* Limits messages of one kind that strangers cause to one a second for each peer. Memory is
 * bounded: peers whose ids have the same hash share a limit. */
bool hm_generation_may_tell(struct hm_node *node, const struct hm_id *id,
                            enum hm_message_kind kind);
/* Refuses a peer by a stream: once a second for each peer, and 256 times a second in all. */
void hm_generation_refuse_peer(struct hm_node *node, const struct hm_peer *peer,
                               enum hm_status status, const char *reason);
/* The same without a limit, for peers that this node contacts by itself. */
void hm_generation_send_refusal(struct hm_node *node, const struct hm_peer *peer,
                                enum hm_status status, const char *reason);
/* Tells a peer in another generation of the event log which one this node follows, within the same
 * limits. The answer is no longer than the peer's message, whose source address may be forged. */
void hm_generation_tell(struct hm_node *node, const struct hm_peer *peer);
/* Does this control node have a quorum, and has it applied all that was committed? Then what is not
 * in its state does not exist. Without a quorum it may just not have heard of it. */
bool hm_generation_knows_log(const struct hm_node *node);
