/* A node without a log of its own follows the control plane into another generation of the event
 * log. */
#pragma once

#include "core/node/shared/node_struct.h"

/* A node says that the event log is in another generation. A control node with a log decides by
 * itself whether it was left behind (recovery.h). Any other node asks the other generation to let
 * it in, if that is newer, and stays a member as before until it was let in. */
void hm_follow_recovery_on_generation(struct hm_node *node, const struct hm_sender *sender,
                                      const struct hm_message *message);
/* The same for a refusal that names another generation. False: the refusal has another reason. */
bool hm_follow_recovery_on_refusal(struct hm_node *node, const struct hm_sender *sender,
                                   const struct hm_refusal *refusal);
/* If the digest is from a newer generation that has let this node in, the node follows it. True:
 * nothing else is to be done with the digest. */
bool hm_follow_recovery_on_let_in(struct hm_node *node, const struct hm_sender *sender,
                                  const struct hm_joined *digest);
/* Notes any answer to a join, also one that the node does not believe, for the function below. */
void hm_follow_recovery_note_answer(struct hm_node *node, const struct hm_sender *sender,
                                    const struct hm_joined *digest);
/* The verdict of a member that has asked a newer generation and does not follow
 * it: it is not let in there, or does not believe that control node. False: that is not so. */
bool hm_follow_recovery_text(const struct hm_node *node, char *text, size_t size);
/* Soon sends a join to one of the trusted control nodes that are no members, unless one is planned.
 * If that node was recovered, this one follows it once that node has admitted it. */
void hm_follow_recovery_ask_absent(struct hm_node *node);
