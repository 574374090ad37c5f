/* The event log on a control node: opens the log, applies its entries, and records restarts in
 * it. */
#pragma once

#include "core/node/failure_handling/failure_handling.h"
#include "core/node/runtime/node_struct.h"

/* A zeroed struct is a valid initial state. */
struct hm_event_log {
    bool was_leader;
    bool start_is_told;  /* this node has submitted its start to the log */
    hm_ms tell_start_at; /* when to submit the start, or to retry */
    bool refused;        /* the log has rejected the start; only the first rejection is logged */
    uint64_t commit;     /* sum of the commit indexes that were last written to disk */
    hm_ms commit_at;     /* when to write the commit index; 0: it has not changed */
    hm_ms silent_at;     /* when to send a join if the membership is still unconfirmed */
    /* This node's old address, while this node is the only voter and checks whether it is a
     * clone. */
    struct hm_former_address former;
};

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
