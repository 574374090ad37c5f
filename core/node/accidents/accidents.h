/* What the other parts of a node ask of the files in this folder: each is for one accident of the
 * control plane. */
#pragma once

#include "core/base/hash_index.h"
#include "core/node/shared/node_struct.h"

/* ---- refuse_changed_address.c ---- */

/* A joiner has the id of a member at another address: has the member moved, or is the joiner a copy
 * of its machine? */

#define HM_COPY_TEXT_BYTES 320u

/* What the leader knows of the member's old address. All zero: nothing yet. */
struct hm_former_address {
    struct hm_addr addr; /* the member's address in the log */
    uint64_t call;       /* of the last question: the number of the join, or see `is_claimed` */
    bool is_claimed;     /* somebody said that another process runs there; `call` is random */
    bool moved;          /* the joiner itself answers there, or no process runs there */
    bool is_taken; /* another process answers there (only known of the node's own old address) */
    hm_ms next_at; /* when to ask again */
    hm_ms until;   /* without an answer by then the member has moved */
};

/* May the joiner have the member's place? If that is not known yet, asks at the old address when it
 * is time, and must be called again at `place->next_at`. */
bool hm_changed_address_is_allowed(struct hm_node *node, const struct hm_peer *joiner,
                                   uint64_t call, struct hm_former_address *place);
/* Somebody answered that another process runs at the old address. Whoever knows the number of the
 * join could say so, so the question is put again by a random number, which is only heard there.
 * True: this was the answer to that. */
bool hm_changed_address_is_proved(struct hm_node *node, struct hm_former_address *place);
/* Tells people that a node is a copy of the one at `original`, and what to do. */
void hm_changed_address_text(const struct hm_addr *original, char text[HM_COPY_TEXT_BYTES]);

/* ---- dropped_role.c ---- */

/* The leader has said who takes part in the event log. */
void hm_dropped_role_answered(struct hm_node *node, struct hm_call *call,
                              const struct hm_message *message);

/* ---- lost_voters.c ---- */

/* Voters of the event log that are no members any more, or run without role control. They stay
 * voters, since they may come back, until another control node takes their place. */

struct hm_lost_voter {
    struct hm_name name;
    uint64_t time_ms; /* Unix: when it was removed from the members */
    bool left;        /* it left by itself, and is about to be removed from the voters */
};

/* False: the node is a member, or was removed so long ago that the state no longer has the
 * event. */
bool hm_lost_voters_find(const struct hm_node *node, const struct hm_id *id,
                         struct hm_lost_voter *out);

struct hm_left_behind {
    struct hm_name name;
    struct hm_addr addr;
};

/* Finds the control nodes without which the control plane was recovered or restored last, as far
 * as the state still has the events. They are fenced when they run, until they join again. */
size_t hm_lost_voters_left_behind(const struct hm_node *node,
                                  struct hm_left_behind out[HM_RAFT_VOTERS_MAX]);
/* Appends "control node NAME (ADDRESS) was revoked; " for each such voter. `doctor` reads that. */
void hm_lost_voters_put_revoked(const struct hm_node *node, struct hm_buf *out);
/* On a control node: warns when voters are missing, so that one more failure could stop the control
 * plane. Says which, and what to do. False, `text` untouched: there is nothing to warn of. */
bool hm_lost_voters_text(const struct hm_node *node, char *text, size_t size);

/* ---- missed_events.c ---- */

/* User events that a node missed because it started again from a snapshot or a digest. Those have
 * the effects of all other events, but user events are nowhere but in the log. */

/* Finds the user events between two places of feed `members`. Only control nodes still have past
 * events; others find nothing. When `told` is zero, the roles have just started and have missed
 * nothing. The list is allocated in `arena`; its bodies belong to the state. */
void hm_missed_events_find(const struct hm_node *node, struct hm_place told, struct hm_place now,
                           struct hm_arena *arena, struct hm_missed *out);
/* Tells the roles of this node of the missed events. */
void hm_missed_events_tell(struct hm_node *node, const struct hm_missed *missed);

/* ---- moved_voters.c ---- */

/* Control nodes whose new address is not committed yet. */

/* Notes the new address of a control node that asks to be let in. Without a leader no address can
 * be committed, and when most voters have moved there is no leader: so messages of the log go to
 * the new address from now on.
 *
 * Any node does so, a host as well, and passes the question on to the others that have moved: so
 * control nodes that have all moved find each other by way of one member that they all reach. */
void hm_moved_voters_note(struct hm_node *node, const struct hm_sender *sender,
                          const struct hm_id *from, const struct hm_join *join);
/* Forgets the noted address of a control node that was removed, or has moved on since: one that
 * moves back must not be looked for where it was meanwhile. */
void hm_moved_voters_forget(struct hm_node *node);
/* The address of this control node: the noted one, until the log has another address than the one
 * that it left. */
struct hm_peer hm_moved_voters_whereabouts(const struct hm_node *node,
                                           const struct hm_peer *control);
/* Has this control node lately said that it has another address than the log says? Then nobody
 * finds it at the old one, and that is no failure. */
bool hm_moved_voters_is_moving(const struct hm_node *node, const struct hm_id *id);
/* Writes whom this node misses, if it has no quorum and cannot join at its new address without one.
 * False: it is not so. */
bool hm_moved_voters_text(const struct hm_node *node, char *text, size_t size);

/* ---- other_cluster.c ---- */

/* Two clusters with the same key that know each other by join:, which people or lost disks made by
 * mistake: the empty one ends, and its nodes join the other. See
 * docs/explanation/consistency.md. */

void hm_other_cluster_on_rival(struct hm_node *node, const struct hm_sender *sender,
                               const struct hm_message *message);
void hm_other_cluster_on_give_way(struct hm_node *node, const struct hm_sender *sender,
                                  const struct hm_message *message);
/* Is this cluster ending in favour of the other one? Then it lets no node in. */
bool hm_other_cluster_gives_way(const struct hm_node *node);
/* A sentence about the other cluster for `hivemind status`; false: there is none. */
bool hm_other_cluster_text(const struct hm_node *node, char *text, size_t size);

/* ---- outdated_disk.c ---- */

/* A control node whose data directory was replaced by an older copy, e.g. a machine snapshot. */

/* This node has forgotten entries that it acknowledged, or votes; `sign` says how that was noticed.
 * The node does not vote until it has caught up. */
void hm_outdated_disk_note_set_back(struct hm_node *node, const char *sign);
/* The log has recorded this start of a member. If it is a start of this node that its disk does not
 * know, the disk is an older copy. */
void hm_outdated_disk_note_start(struct hm_node *node, const struct hm_id *id, uint64_t boot);

/* ---- roll_call.c ---- */

/* The roll call after a recovery or a restore: the leader of a new generation of the event log
 * pings all members, to learn who is alive and follows. A member that is still in the old
 * generation is told of the new one, and has 15 s to follow before its silence counts as a
 * failure. */

/* A member was heard in this generation. */
void hm_roll_call_answered(struct hm_node *node, const struct hm_id *id);
void hm_roll_call_lives(struct hm_node *node, const struct hm_id *id);
/* The member may be alive in the old generation: reports of its failure do not count yet. */
bool hm_roll_call_spares(const struct hm_node *node, const struct hm_id *id);
