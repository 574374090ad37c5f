/* Voter selection: the leader of a log adds, promotes and removes its voters. */
#pragma once

#include "core/node/runtime/node_struct.h"

struct hm_voter_selection {
    struct hm_raft *raft;
    const char *log;     /* the log's name, for messages */
    const char *role;    /* role that a replica needs in addition to `control`; NULL: none */
    hm_ms next_check_at; /* when to check the voters next */
    struct hm_id left[HM_RAFT_VOTERS_MAX]; /* voters that have left, and must be removed */
    size_t left_count;
    struct hm_id excluded[HM_RAFT_VOTERS_MAX]; /* control nodes that must not replicate the log */
    size_t excluded_count;
    bool adds_no_learners; /* add no learners for now */
};

/* Makes the next required change to the voters, if any, in a log of which this node is the
 * leader. */
void hm_voter_selection_tick(struct hm_node *node, struct hm_voter_selection *selection);
/* Record that a member has left, or has rejoined. */
void hm_voter_selection_note_left(struct hm_voter_selection *selection, const struct hm_id *id);
void hm_voter_selection_forget_left(struct hm_voter_selection *selection, const struct hm_id *id);
/* Returns true if a learner has caught up and is not stopping. Promoting a stopping learner
 * could cost the quorum. */
bool hm_voter_selection_may_vote(const struct hm_node *node, const struct hm_raft *raft,
                                 const struct hm_id *learner);
