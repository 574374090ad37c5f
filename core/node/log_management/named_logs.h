/* The replicated logs in which this node participates: the event log (log 0) and the named logs.
 * A node that replicates a log is called a carrier of that log. */
#pragma once

#include "core/node/log_management/log_records.h"
#include "core/node/log_management/voter_selection.h"

/* The log of a role has a name with this prefix, which `log create` rejects. Its id is a hash of
 * the role's name with HM_ROLE_LOG_BIT set, so that its state machine can be found at startup,
 * before any record is read. */
#define HM_ROLE_LOG_PREFIX       "role."
#define HM_LOG_REPLICA_NODES_MAX 64u /* maximum number of candidates when picking a carrier */
#define HM_ROLE_LOG_BIT          0x80000000u
#define HM_EVENT_LOG             "events" /* no named log has this name */

/* A named log in which this node participates. */
struct hm_named_log {
    uint32_t id;
    struct hm_name name; /* empty: the log's record is not known yet */
    struct hm_participant *participant;
    struct hm_voter_selection selection;
    uint64_t recovered; /* Raft index of the last entry at the recovery; 0: not recovered */
};

struct hm_name hm_named_logs_name_of_role(const char *role);
uint32_t hm_named_logs_id_of_role(const char *role);
/* Returns the role whose log has this name, or NULL if the log does not belong to a role. */
const char *hm_named_logs_role_of(const struct hm_name *name);

/* A hm_logs_open_hook: selects the state machine for a log that was found in the journal.
 * Returns false for the log of a role that this node lacks. */
bool hm_named_logs_use(void *context, uint32_t log, struct hm_participant_config *out);
/* Registers the logs that were opened from the journal. */
void hm_named_logs_adopt(struct hm_node *node);
/* Opens and closes logs to match their records, if the records have changed. */
void hm_named_logs_sync(struct hm_node *node);
/* Return the local replica of the named log with this name or this id, or NULL. */
struct hm_named_log *hm_named_logs_find(const struct hm_node *node, const struct hm_name *name);
struct hm_named_log *hm_named_logs_at(const struct hm_node *node, uint32_t id);
/* Returns true if `log remove` has excluded this node and the node is no longer the log's
 * leader. The local replica is then outdated. */
bool hm_named_logs_is_excluded(const struct hm_node *node, const struct hm_named_log *named);
/* Recovers a named log, which continues in `generation` with this node as its only voter.
 * Returns the result of hm_participant_recover(). */
HM_MUST_USE enum hm_status hm_named_logs_recover(struct hm_node *node, struct hm_named_log *named,
                                                 uint64_t generation);
/* On the survivor of a control plane recovery, recovers the log unless that was already done.
 * Returns true if the log's recovery is durable, or if the log can be recreated because the
 * survivor has none of its data. */
bool hm_named_logs_may_continue(struct hm_node *node, struct hm_named_log *named);
/* Returns true if the recovery of all named logs is durable. */
bool hm_named_logs_are_recovered(const struct hm_node *node);
/* Returns true if the member should replicate the log: it is a control node, has the log's role
 * if there is one, and is not excluded. */
HM_MUST_USE bool hm_named_logs_is_replica_node(const struct hm_listed_log *log,
                                               const struct hm_member *member);
/* Stores up to `capacity` other members that should replicate the log in `out`, and returns their
 * count. */
size_t hm_named_logs_replica_nodes(const struct hm_node *node, const struct hm_listed_log *log,
                                   struct hm_peer *out, size_t capacity);
/* Handles the effects of named logs, except answers. */
void hm_named_logs_on_effect(struct hm_node *node, const struct hm_log_effect *effect);
/* Transfers the leadership of named logs before the node stops. */
void hm_named_logs_hand_over(struct hm_node *node);
/* Prevents the only voter of a named log from becoming its leader until the node has caught up
 * with the event log. The node's disk may have been rolled back to a time before the log had
 * other voters. */
void hm_named_logs_defer(struct hm_node *node);
/* Writes the commit index of each log to disk, including the event log. */
void hm_named_logs_persist_commits(struct hm_node *node);
/* Records that this node's disk was rolled back. The node neither votes in a named log nor leads
 * it until it has caught up, unless no other node replicates that log. The member list is
 * checked in addition to the log's configuration, which lacks the nodes that were added after
 * the rollback point. */
void hm_named_logs_note_forgotten(struct hm_node *node);
/* Returns true if a log has no quorum because at least half of its voters are gone or no longer
 * have the log's role. */
bool hm_named_logs_is_stuck(const struct hm_node *node, const struct hm_named_log *named);
/* Returns true if this node is a voter of at least one log. */
bool hm_named_logs_votes(const struct hm_node *node);
/* Returns true if this node has the only complete replica of a log: it is the only voter, and no
 * learner has caught up. */
bool hm_named_logs_has_all(const struct hm_node *node, const struct hm_raft *raft);
/* Returns the name of the first named log for which hm_named_logs_has_all() is true, or NULL. */
const struct hm_name *hm_named_logs_find_sole_replica(const struct hm_node *node);

/* Record for all logs that a member has left, or has rejoined. */
void hm_named_logs_note_left(struct hm_node *node, const struct hm_id *id);
void hm_named_logs_forget_left(struct hm_node *node, const struct hm_id *id);
/* Finds the voters that have left in the records of departed machines, because a snapshot
 * dispatches no events. */
void hm_named_logs_find_departed_voters(struct hm_node *node);

/* Returns the local replica of the event log. `selection.raft` is NULL except on control nodes.
 */
struct hm_named_log *hm_named_logs_event_log(const struct hm_node *node);
/* Return the local replicas of the named logs, without the event log, and the number of replicas.
 * The array is valid until a log is opened or closed. */
struct hm_named_log *const *hm_named_logs_all(const struct hm_node *node);
size_t hm_named_logs_count(const struct hm_node *node);
/* Records that a snapshot has replaced the state, so that hm_named_logs_sync() reads all records.
 */
void hm_named_logs_on_state_replaced(struct hm_node *node);
