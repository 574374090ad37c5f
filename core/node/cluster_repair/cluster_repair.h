/* Failure handling in the control plane. Each file in this folder handles one failure scenario,
 * and this header declares the functions of all these files. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* ---- clone_detection.c ---- */

/* Clone detection. If a joining node (joiner) has the id of a member at another address, either
 * the member has moved or the joiner is a clone of the member's machine. */

#define HM_CLONE_TEXT_BYTES 320u

/* The state of the leader's check of the member's old address. A zeroed struct means that the
 * check has not started. */
struct hm_former_address {
    struct hm_addr addr; /* the member's address in the log */
    uint64_t call;       /* call id of the last query: the join's id, or a nonce if `is_claimed` */
    bool is_claimed;     /* another process was reported at the address; `call` is a nonce */
    bool moved;          /* the joiner itself responds there, or no process runs there */
    bool is_taken; /* another process responds there; only set for this node's own old address */
    hm_ms next_at; /* when to repeat the query */
    hm_ms until;   /* without a response by then, the member has moved */
};

/* Returns true if the joiner may take over the membership. While that is undecided, queries the
 * old address when a query is due, and returns false. The caller must then call again at
 * `former_address->next_at`. */
bool hm_clone_detection_is_allowed(struct hm_node *node, const struct hm_peer *joiner,
                                   uint64_t call, struct hm_former_address *former_address);
/* Handles a report that another process runs at the old address. Anyone who knows the join's
 * call id could forge that report, so the query is repeated with a nonce that only the old
 * address receives. Returns true if the report responds to that second query. */
bool hm_clone_detection_is_proved(struct hm_node *node, struct hm_former_address *former_address);
/* Writes a message that explains that a node is a clone of the node at `original`, and what to
 * do. */
void hm_clone_detection_text(const struct hm_addr *original, char text[HM_CLONE_TEXT_BYTES]);

/* ---- voter_demotion.c ---- */

/* Hook of HM_CALL_CONTROL: handles the leader's list of the event log's participants. */
void hm_voter_demotion_answered(struct hm_node *node, struct hm_call *call,
                                const struct hm_message *message);

/* ---- lost_voter_report.c ---- */

/* A voter of the event log that is no longer a member, or runs without role control. Such a node
 * may return, so it remains a voter until another control node replaces it. */

struct hm_lost_voter {
    struct hm_name name;
    uint64_t time_ms; /* Unix time at which the node was removed from the members */
    bool left;        /* the node left voluntarily, and will be removed from the voters */
};

/* Looks up the removal of a former member. Returns false if the node is a member, or has no
 * record of its departure. */
bool hm_lost_voters_find(const struct hm_node *node, const struct hm_id *id,
                         struct hm_lost_voter *out);

struct hm_excluded_voter {
    struct hm_name name;
    struct hm_addr addr;
    bool is_missing; /* see hm_departure_is_missing */
};

/* Finds the control nodes that the last recovery or restore excluded,
 * and returns their count. If those nodes run, they are fenced until they rejoin. */
size_t hm_lost_voters_find_excluded(const struct hm_node *node,
                                    struct hm_excluded_voter out[HM_RAFT_VOTERS_MAX]);
/* Appends "control node NAME (ADDRESS) was revoked; " for each revoked voter. `hivemind doctor`
 * parses this text. */
void hm_lost_voters_put_revoked(const struct hm_node *node, struct hm_buf *out);
/* On a control node, writes a warning if voters are missing, so that one more failure could stop
 * the control plane. The warning identifies the voters and suggests a fix. Returns false and
 * leaves `text` unchanged if there is nothing to report. */
bool hm_lost_voters_text(const struct hm_node *node, char *text, size_t size);

/* ---- missed_events.c ---- */

/* User events that a node skipped because it resumed from a snapshot or a digest. A snapshot or
 * digest contains the effects of all other events, but user events exist only in the log. */

/* Finds the user events between two positions of feed `members`. Only control nodes retain past
 * events, so other nodes find nothing. If `reported` is zero, the roles have just started and have
 * missed nothing. The list is allocated in `arena`, and the event bodies belong to the state. */
void hm_missed_events_find(const struct hm_node *node, struct hm_feed_position reported,
                           struct hm_feed_position now, struct hm_arena *arena,
                           struct hm_missed *out);
/* Delivers the missed events to this node's roles. */
void hm_missed_events_deliver(struct hm_node *node, const struct hm_missed *missed);

/* ---- moved_voters.c ---- */

/* Control nodes whose new address is not committed yet. */

/* Records the new address of a control node that sends a join. Without a leader no address can
 * be committed, and if most voters have moved, no leader can be elected. Raft messages are
 * therefore sent to the new address from now on.
 *
 * Every node does this, including hosts, and forwards the join to the other nodes that have
 * moved. Even if all control nodes have moved, they find each other through one member that they
 * can all reach. */
void hm_moved_voters_note(struct hm_node *node, const struct hm_sender *sender,
                          const struct hm_id *from, const struct hm_join *join);
/* Drops the recorded address of a control node that was removed or has moved again, so that a
 * node that moves back is not contacted at its temporary address. */
void hm_moved_voters_forget(struct hm_node *node);
/* Returns the control node with its recorded new address, if `control` still has the address
 * that the node has left. Otherwise returns `control` unchanged. */
struct hm_peer hm_moved_voters_locate(const struct hm_node *node, const struct hm_peer *control);
/* Returns true if this control node has recently reported an address that is not committed yet.
 * The node is then unreachable at its old address, which is not a failure. */
bool hm_moved_voters_is_moving(const struct hm_node *node, const struct hm_id *id);
/* Writes which voters are unreachable, if this node cannot join at its new address because it
 * has no quorum. Returns false in any other state. */
bool hm_moved_voters_text(const struct hm_node *node, char *text, size_t size);

/* ---- split_brain.c ---- */

/* Handle a split brain: two clusters with the same key that find each other through `join`,
 * after an operator error or the loss of disks. The empty cluster dissolves, and its nodes join
 * the other cluster. See docs/explanation/consistency.md. */

void hm_split_brain_on_conflict(struct hm_node *node, const struct hm_sender *sender,
                                const struct hm_message *message);
void hm_split_brain_on_yield(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message);
/* Returns true if this cluster is yielding to the other cluster. It then admits no nodes. */
bool hm_split_brain_yields(const struct hm_node *node);
/* Writes a description of the other cluster for `hivemind status`. Returns false if there is no
 * other cluster. */
bool hm_split_brain_text(const struct hm_node *node, char *text, size_t size);

/* ---- stale_data_directory.c ---- */

/* A control node whose data directory was rolled back, for example to a VM snapshot. */

/* Records that this node has lost votes or entries that it had acknowledged. `sign` describes
 * how that was detected. The node does not vote until it has caught up. */
void hm_stale_data_directory_note_rollback(struct hm_node *node, const char *sign);
/* Handles a member's start that the log has recorded. If it is a start of this node that the
 * data directory does not record, the directory was rolled back. */
void hm_stale_data_directory_note_start(struct hm_node *node, const struct hm_id *id,
                                        uint64_t boot);

/* ---- liveness_sweep.c ---- */

/* Liveness sweep after a recovery or a restore. The leader of the new generation pings all
 * members, to learn which are alive and have followed. A member that is still in the old
 * generation is notified of the new generation, and has 15 s to follow before it can be declared
 * failed. */

/* Records that a member has sent a message in this generation. */
void hm_liveness_sweep_answered(struct hm_node *node, const struct hm_id *id);
/* Extends the grace period of a member that has sent a message from the old generation. */
void hm_liveness_sweep_is_alive(struct hm_node *node, const struct hm_id *id);
/* Returns true if this node is the leader, and all members have responded since the last recovery.
 */
bool hm_liveness_sweep_has_verified_all(const struct hm_node *node);
/* Returns true if failure reports about the member must be ignored for now, because the member
 * may be alive in the old generation. */
bool hm_liveness_sweep_is_in_grace_period(const struct hm_node *node, const struct hm_id *id);
