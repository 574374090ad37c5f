/* The event log on a control node: opens it, applies its entries, and tells it of restarts. */
#pragma once

#include "core/node/accidents/accidents.h"
#include "core/node/shared/node_struct.h"

/* All zero is a valid one. */
struct hm_event_log {
    bool was_leader;
    bool start_is_told;  /* this node has told the log of its start */
    hm_ms tell_start_at; /* when to tell the log of the start (again) */
    bool refused;        /* the log refused that once; logged only the first time */
    uint64_t commit;     /* sum of the commit indexes that were written to disk last */
    hm_ms commit_at;     /* when to write the commit index; 0: it has not changed */
    hm_ms silent_at;     /* when a node that has not heard that it is a member sends a join */
    /* The old address of this node, while it leads alone and asks there whether it is a copy. */
    struct hm_former_address former;
};

HM_MUST_USE enum hm_status hm_event_log_open(struct hm_node *node, const struct hm_disk_file *files,
                                             size_t count, struct hm_buf *error);
/* Hook of HM_CALL_START. */
void hm_event_log_start_submitted(struct hm_node *node, const struct hm_call *call,
                                  const struct hm_submitted *answer);
void hm_event_log_on_message(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message);
/* HM_IF_VOTER of the policy: may the node with this id send this Raft message? */
HM_MUST_USE bool hm_event_log_accepts_sender(struct hm_node *node, const struct hm_id *id,
                                             const struct hm_message *message);
