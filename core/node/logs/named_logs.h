/* The replicated logs that this node takes part in: the event log (log 0) and named logs. */
#pragma once

#include "core/node/logs/choose_voters.h"
#include "core/node/logs/log_records.h"

/* The log of a role: `log create` refuses its name. Its id is a hash of the name with this bit, so
 * that its state machine is found at the start, before any record is read. */
#define HM_ROLE_LOG_PREFIX  "role."
#define HM_LOG_CARRIERS_MAX 64u /* nodes with a log among which one is chosen */
#define HM_ROLE_LOG_BIT     0x80000000u
#define HM_EVENT_LOG        "events" /* no named log has this name */

/* A named log that this node takes part in. */
struct hm_named {
    uint32_t id;
    struct hm_name name; /* empty: its record is not known yet */
    struct hm_participant *participant;
    struct hm_upkeep upkeep;
    uint64_t recovered; /* Raft index of its last entry when it was recovered; 0: it was not */
};

/* All zero is a valid empty one. */
struct hm_named_logs {
    struct hm_named events;  /* the event log; no raft: this is no control node */
    struct hm_named **named; /* by rising id */
    size_t named_count;
    uint64_t logs_version; /* version of scope `logs` at the last hm_named_logs_sync */
    uint64_t synced_index; /* index of the state then; 0: the state was replaced since */
};

struct hm_name hm_named_logs_name_of_role(const char *role);
uint32_t hm_named_logs_id_of_role(const char *role);
/* The role whose log has this name; NULL: it is not the log of a role. */
const char *hm_named_logs_role_of(const struct hm_name *name);

/* A hm_logs_open_hook: the state machine of a log that was found in the journal. */
bool hm_named_logs_use(void *context, uint32_t log, struct hm_participant_config *out);
/* Takes over the logs that were opened from the journal. */
void hm_named_logs_adopt(struct hm_node *node);
/* Opens and closes logs as their records say, when these have changed. */
void hm_named_logs_sync(struct hm_node *node);
struct hm_named *hm_named_logs_find(const struct hm_node *node, const struct hm_name *name);
struct hm_named *hm_named_logs_at(const struct hm_node *node, uint32_t id);
/* `log remove` excluded this node, and it does not lead the log any more, so its copy is
 * outdated. */
bool hm_named_logs_is_kept_out(const struct hm_node *node, const struct hm_named *named);
/* Recovers a named log: it goes on in this generation with this node as its only voter. Returns
 * what hm_participant_recover returns. */
HM_MUST_USE enum hm_status hm_named_logs_recover(struct hm_node *node, struct hm_named *named,
                                                 uint64_t generation);
/* After a recovery of the control plane, on the survivor: recovers the log if that was not done
 * yet. True: the log may go on, durably, or may begin anew as the survivor has nothing of it. */
bool hm_named_logs_may_go_on(struct hm_node *node, struct hm_named *named);
/* The recovery of all named logs is durable. */
bool hm_named_logs_are_recovered(const struct hm_node *node);
/* The member is to take part in the log: it is a control node, has the role whose log it is, and
 * was not excluded. */
HM_MUST_USE bool hm_named_logs_is_carrier(const struct hm_listed_log *log,
                                          const struct hm_member *member);
/* Finds the other members that should carry the log; returns how many were written. */
size_t hm_named_logs_carriers(const struct hm_node *node, const struct hm_listed_log *log,
                              struct hm_peer *out, size_t most);
/* Handles the effects of named logs, except answers. */
void hm_named_logs_on_effect(struct hm_node *node, const struct hm_log_effect *effect);
/* Hands over the leadership of named logs before the node stops. */
void hm_named_logs_hand_over(struct hm_node *node);
/* Keeps a node that is the only voter of a named log from leading it until the node has caught up
 * with the event log: its disk may be an older copy, from before the log had other voters. */
void hm_named_logs_defer(struct hm_node *node);
/* Writes the commit index of each log to disk, that of the event log included. */
void hm_named_logs_keep_commits(struct hm_node *node);
/* This node's disk is an older copy: it neither votes in a named log nor leads it before it has
 * caught up, unless no other node has that log. The members are asked beside the log's own
 * configuration, which does not know those that have come since the copy was made. */
void hm_named_logs_note_forgotten(struct hm_node *node);
/* Has a log no quorum since half of its voters or more are gone, or no longer have its role? */
bool hm_named_logs_is_stuck(const struct hm_node *node, const struct hm_named *named);
/* This node is a voter of at least one log. */
bool hm_named_logs_votes(const struct hm_node *node);
/* Is this node the only voter of a log, and has no learner all of it? */
bool hm_named_logs_has_all(const struct hm_node *node, const struct hm_raft *raft);
/* The first named log of which that is true; NULL: there is none. */
const struct hm_name *hm_named_logs_only_here(const struct hm_node *node);

/* Notes for all logs that a member has left, or has come back. */
void hm_named_logs_note_left(struct hm_node *node, const struct hm_id *id);
void hm_named_logs_forget_left(struct hm_node *node, const struct hm_id *id);
/* Finds the voters that have left in the events of a snapshot, which has no list of them. */
void hm_named_logs_recall_leaves(struct hm_node *node);
