/* Finds peers: the address of a node, the leader, a control node, or a node with a role. */
#pragma once

#include "core/node/runtime/node_struct.h"

#define HM_PEERS_MAX 64u /* maximum number of candidates when picking a node by role */

/* Returns this node's member record, built from its configuration. `roles` must have space for
 * HM_NODE_ROLES_MAX entries, and the record points to it. */
struct hm_member hm_peers_own_member(const struct hm_node *node, struct hm_label *roles);
/* Stores up to `capacity` members that have `role` in `out`, and returns their count. */
size_t hm_peers_with_role(const struct hm_node *node, const char *role, struct hm_peer *out,
                          size_t capacity);
/* Looks up a node's address in the member list, and then among the voters. Returns false if the
 * address is unknown. */
bool hm_peers_find(const struct hm_node *node, const struct hm_id *id, struct hm_peer *out);
/* Returns true if this node is the only participant of the event log: there is not even a
 * learner. */
bool hm_peers_is_only_voter(const struct hm_node *node);
/* Stores up to `capacity` known consumers in `out`, and returns their count. The list follows the
 * ring after the node `behind`, which is excluded, so that different nodes start with different
 * consumers. */
size_t hm_peers_consumers(const struct hm_node *node, const struct hm_id *behind,
                          struct hm_peer *out, size_t capacity);
/* Returns true if `id` is a member with role control. A voter may have restarted without that
 * role. This node's own id needs only to be a member, regardless of the roles that the log still
 * records. */
bool hm_peers_is_control(const struct hm_node *node, const struct hm_id *id);
/* Like hm_peers_is_control(), but returns false if the member is giving up the role. */
bool hm_peers_stays_control(const struct hm_node *node, const struct hm_id *id);
/* On a control node, finds the leader of the event log. Returns false if there is no leader, or
 * if the leader is unresponsive. */
bool hm_peers_find_leader(const struct hm_node *node, struct hm_peer *out);
/* Picks a control node for a request: the leader if it is known, otherwise a different node for
 * each `attempt`. Returns false if no control node is known. */
bool hm_peers_pick_control(struct hm_node *node, uint32_t attempt, struct hm_peer *out);
/* Picks another node with `role`, a different node for each `attempt`. Returns false if no such
 * node is known. */
bool hm_peers_pick_with_role(struct hm_node *node, const char *role, uint32_t attempt,
                             struct hm_peer *out);

/* The voters that would remain after one voter is removed. */
struct hm_other_voters {
    size_t count;
    size_t available;
    struct hm_name missing; /* the name of one unavailable voter */
};

/* Counts the voters other than `id`, and how many of them are available. A voter is available if
 * it has responded to this leader after `since`; 0 skips that test.
 *
 * If `id` is leaving (`leaves`), stopping and suspected voters are also unavailable, and voters
 * that are no longer members are not counted, because the leaving voter stays until they are
 * replaced. For a revocation only Raft responses matter, because any host can make a voter
 * appear to be stopping. */
struct hm_other_voters hm_peers_other_voters(const struct hm_node *node, const struct hm_id *id,
                                             bool leaves, hm_ms since);
/* Returns true if the other voters have no quorum on their own, and stores the refusal in `out`. */
bool hm_peers_lack_quorum(const struct hm_other_voters *others, bool leaves,
                          struct hm_outcome *out);

/* Returns a random addition, in milliseconds, to the delay after attempt number `attempt` of a
 * request to the control plane. The addition grows with the attempts and with the cluster, so that
 * all hosts together retry at a bounded rate. Returns 0 on servers and in small clusters. */
hm_ms hm_peers_spread_retry(struct hm_node *node, uint32_t attempt);
/* Returns the minimum delay, in milliseconds, before a host repeats an unanswered push or submit
 * of its config. If all hosts change at once, a server needs about this long for their handshakes,
 * and an earlier retry only adds to that work. */
uint32_t hm_peers_config_retry_ms(const struct hm_node *node);
