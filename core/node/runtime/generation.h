/* Tracks which generation of the event log this node follows, and rejects peers in other
 * generations. Each recovery or restore starts a new generation. */
#pragma once

#include "core/effects/effect.h"
#include "core/node/node.h"

/* Returns the number for the unencrypted header of each frame, which is derived from the cluster
 * id and the generation. The scopes in policy.def determine which messages may cross
 * generations. */
uint64_t hm_generation_mark(const struct hm_node *node);
/* Switches to a generation that is durable, and updates the number in the frame headers. */
void hm_generation_adopt(struct hm_node *node, uint64_t generation);
/* Returns true if this node participates in its event log. A fenced node does not vote, lead or
 * commit, not even entries that it proposed earlier or could commit alone. If a node was fenced
 * before a restart, its logs are inactive from startup. */
bool hm_generation_participates_in_log(const struct hm_node *node);
/* Returns a message that explains why a fenced node has stopped serving. */
const char *hm_generation_fence_text(void);
/* Rate-limits messages that untrusted peers can trigger. Returns true at most once per second
 * for each peer and message kind. To bound memory, peers whose ids have the same hash share a
 * limit. */
bool hm_generation_may_notify(struct hm_node *node, const struct hm_id *id,
                              enum hm_message_kind kind);
/* Sends a refusal to a peer over a stream, at most once per second for each peer and 256 times
 * per second in total. */
void hm_generation_refuse_peer(struct hm_node *node, const struct hm_peer *peer,
                               enum hm_status status, const char *reason);
/* Sends a refusal without a rate limit. Only for peers that this node contacts on its own
 * initiative. */
void hm_generation_send_refusal(struct hm_node *node, const struct hm_peer *peer,
                                enum hm_status status, const char *reason);
/* Reports this node's generation to a peer in another generation, with the same rate limit as
 * refusals. The response is no larger than the peer's message, whose source address may be
 * spoofed. */
void hm_generation_notify(struct hm_node *node, const struct hm_peer *peer);
/* Like hm_generation_notify, but the caller limits the rate. */
void hm_generation_send(struct hm_node *node, const struct hm_peer *peer);
/* Returns true if this control node has a quorum and has applied all committed entries. Only
 * then is its state authoritative: without a quorum, a missing record may simply not have been
 * replicated yet. */
bool hm_generation_knows_log(const struct hm_node *node);
