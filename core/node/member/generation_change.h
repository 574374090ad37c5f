/* Moves a node that has no Raft log to a new generation of the event log, after a recovery or a
 * restore. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Handles a report that the event log is in another generation. A control node with a log
 * decides for itself whether it was excluded from the recovery (recovery.h). Any other node
 * requests to join the other generation if that generation is newer, and remains a member of its
 * current generation until it is admitted. */
void hm_generation_change_on_generation(struct hm_node *node, const struct hm_sender *sender,
                                        const struct hm_message *message);
/* Like hm_generation_change_on_generation(), for a refusal that contains another generation.
 * Returns false if the refusal has a different cause. */
bool hm_generation_change_on_refusal(struct hm_node *node, const struct hm_sender *sender,
                                     const struct hm_refusal *refusal);
/* Follows a newer generation if the digest shows that it has admitted this node. Returns true if
 * the digest needs no further processing. */
bool hm_generation_change_on_admitted(struct hm_node *node, const struct hm_sender *sender,
                                      const struct hm_joined *digest);
/* Records any response to a join, even an untrusted response, for hm_generation_change_text(). */
void hm_generation_change_note_answer(struct hm_node *node, const struct hm_sender *sender,
                                      const struct hm_joined *digest);
/* Writes the health summary of a member that has contacted a newer generation but does not
 * follow it, because the member was not admitted or does not trust that control node. Returns
 * false in any other state. Adds the codes of the summary to `conditions`. */
bool hm_generation_change_text(const struct hm_node *node, char *text, size_t size,
                               unsigned *conditions);
/* Schedules a join request to a trusted control node that is not a member, unless such a request
 * is already scheduled. If that node was recovered and admits this node, this node follows it. */
void hm_generation_change_query_absent(struct hm_node *node);
