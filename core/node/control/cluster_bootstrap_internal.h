/* The private state of the subsystem `cluster_bootstrap`. */
#pragma once

#include "core/node/control/cluster_bootstrap.h"

#define HM_NODE_APPLICANTS_MAX 64u

/* An address under `join`, and the node that responds there. */
struct hm_join_slot {
    struct hm_addr addr;
    uint64_t call;   /* call id of the messages to this address, and of their responses */
    struct hm_id id; /* id of the node at this address; zero: no response yet */
    bool control;    /* the node claims to have role control */
};

/* Another control node that is not in a cluster, as of its last message. */
struct hm_applicant {
    struct hm_peer peer;
    struct hm_name name;
    bool bootstrap;
    bool is_candidate; /* the node is a candidate: it requests promises to bootstrap the cluster */
    uint64_t round;
    struct hm_promise promise;
    hm_ms last_seen_at;
};

/* A zeroed struct is a valid initial state. */
struct hm_cluster_bootstrap {
    bool marked;      /* the file HM_NODE_BOOTSTRAP_FILE exists */
    uint64_t cluster; /* id of the cluster that this node is bootstrapping; 0: none */
    hm_ms began_at;   /* when this node started looking for other nodes */
    /* When this node next sends its candidacy and its promise to the other nodes. */
    hm_ms announce_at;
    bool has_announced_candidacy; /* this node has announced that it is a candidate */
    size_t logged_reachable;      /* number of reachable control nodes in the last logged status */
    /* Address of a member of an existing cluster; none: no cluster was detected. */
    struct hm_addr existing_member;
    uint64_t round; /* this node's bootstrap round; stored with `promise` in the file `promise` */
    struct hm_promise promise;
    struct hm_join_slot join_slots[HM_NODE_JOIN_MAX];
    uint64_t last_call;
    uint32_t feature; /* feature level of a joining node with an older release; 0: none */
    hm_ms feature_at; /* when to submit this node's supported level; 0: not pending */
    struct hm_applicant applicants[HM_NODE_APPLICANTS_MAX];
    size_t applicant_count;
};

/* Returns the control node with this id if it is not in a cluster and has sent a message
 * recently. Otherwise returns NULL. */
const struct hm_applicant *hm_cluster_bootstrap_applicant(const struct hm_node *node,
                                                          const struct hm_id *id);
