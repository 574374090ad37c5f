/* The event log on a control node: opens the log, applies its entries, and records restarts in
 * it. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Opens all logs from the journal and snapshots in `files`. On failure, appends a message to
 * `error`. Returns HM_STALE if the journal has lost this node's votes. */
HM_MUST_USE enum hm_status hm_event_log_open(struct hm_node *node, const struct hm_disk_file *files,
                                             size_t count, struct hm_buf *error);
/* Hook of HM_CALL_START. */
void hm_event_log_start_submitted(struct hm_node *node, const struct hm_call *call,
                                  const struct hm_submitted *answer);
/* Passes a Raft message to its log, or drops it if this node must not process it. */
void hm_event_log_on_message(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message);
/* Implements the policy condition HM_IF_VOTER. Returns true if node `id` may send this Raft
 * message. */
HM_MUST_USE bool hm_event_log_accepts_sender(struct hm_node *node, const struct hm_id *id,
                                             const struct hm_message *message);

/* Makes the node submit its start to the log again, because its roles or its feature level have
 * changed. */
void hm_event_log_resubmit_start(struct hm_node *node);
/* Makes the node withhold the submission of its start until hm_event_log_resubmit_start(). */
void hm_event_log_defer_start(struct hm_node *node);
/* Resets the timer after which a node whose membership is unconfirmed sends a join. */
void hm_event_log_reset_join_timer(struct hm_node *node);
