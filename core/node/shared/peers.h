/* Finds peers: the address of a node, the leader, a control node, or a node with a role. */
#pragma once

#include "core/node/shared/node_struct.h"

#define HM_PEERS_MAX 64u /* nodes with a role among which one is chosen */

/* This node's member record, by its configuration. `roles` has room for HM_NODE_ROLES_MAX. */
struct hm_member hm_peers_own_member(const struct hm_node *node, struct hm_label *roles);
/* The members with a role, as peers; returns how many of them were written. */
size_t hm_peers_with_role(const struct hm_node *node, const char *role, struct hm_peer *out,
                          size_t most);
/* Where a node is reached: by its member record, or as it was last heard. False: unknown. */
bool hm_peers_find(const struct hm_node *node, const struct hm_id *id, struct hm_peer *out);
/* Nobody else takes part in the event log, not even as a learner. */
bool hm_peers_is_only_voter(const struct hm_node *node);
/* The known consumers without `behind`, in an order that depends on `behind`, so that different
 * nodes begin with different ones. Returns how many were written. */
size_t hm_peers_consumers(const struct hm_node *node, const struct hm_id *behind,
                          struct hm_peer *out, size_t most);
/* Is this node a member that takes part in the control plane? A voter may have been started again
 * without role control. The asking node itself does take part, whatever the log still says. */
bool hm_peers_is_control(const struct hm_node *node, const struct hm_id *id);
/* And does not give that up? */
bool hm_peers_stays_control(const struct hm_node *node, const struct hm_id *id);
/* The leader as a node of the control plane knows it; one that has fallen silent is none. */
bool hm_peers_find_leader(const struct hm_node *node, struct hm_peer *out);
/* Picks a control node to ask, a different one at each try; false: none is known. */
bool hm_peers_pick_control(struct hm_node *node, uint32_t attempt, struct hm_peer *out);
/* Picks another node with this role, a different one at each try; false: none is known. */
bool hm_peers_pick_with_role(struct hm_node *node, const char *role, uint32_t attempt,
                             struct hm_peer *out);

/* The other voters, when one is to be removed. */
struct hm_other_voters {
    size_t count;
    size_t there;
    struct hm_name missing; /* one that is not there */
};

/* Counts the voters besides `id`. One is there if it has answered this leader after `since`; with 0
 * that is not asked. For a voter that `leaves` those are missing, too, that stop or are suspected,
 * and those that are no members any more are left out: it stays until they are replaced. For a
 * revocation Raft alone counts, since any host can have a voter taken for stopping. */
struct hm_other_voters hm_peers_other_voters(const struct hm_node *node, const struct hm_id *id,
                                             bool leaves, hm_ms since);
/* Have they no quorum by themselves? Then `out` has the refusal. */
bool hm_peers_lack_quorum(const struct hm_other_voters *others, bool leaves,
                          struct hm_outcome *out);
