/* Cluster bootstrap: control nodes that are not in a cluster agree on the node that
 * creates the cluster. See docs/explanation/consistency.md for the algorithm. */
#pragma once

#include "core/node/runtime/node_struct.h"

#define HM_BOOTSTRAP_NEEDS_ROOT_KEY                                                              \
    "this node has no root key. Set `control: {root_key: FILE}` to the root.key that `hivemind " \
    "keygen --cluster DIR` wrote with this node's cluster.key"

/* How long a node waits for other nodes before it treats unresponsive nodes as absent. */
#define HM_NODE_LISTEN_MS 2000u

/* The control nodes of which a majority must agree: the nodes under `join`, and this node. */
struct hm_electorate {
    size_t total;
    size_t reachable; /* nodes that responded in the last few seconds, including this node */
    size_t promised;  /* nodes that have promised to let this node bootstrap the cluster */
};

/* Loads the file `promise` at startup. */
void hm_cluster_bootstrap_load_promise(struct hm_node *node, struct hm_bytes content);
/* Starts looking for other control nodes. Called when the started node begins to join. */
void hm_cluster_bootstrap_begin(struct hm_node *node);
/* Advances the protocol: requests promises, makes a promise, or bootstraps the cluster. Does
 * nothing on a node that is or was in a cluster. */
void hm_cluster_bootstrap_tick(struct hm_node *node);
/* Removes the marker file that allowed bootstrapping. Called when the node's membership is
 * durable. */
void hm_cluster_bootstrap_end_mark(struct hm_node *node);
/* Records that a member of a cluster is at this address. This node then joins that cluster
 * instead of bootstrapping. */
void hm_cluster_bootstrap_on_cluster_seen(struct hm_node *node, const struct hm_addr *addr);
/* Records the feature level of a joining node that contacts this node before a cluster exists. */
void hm_cluster_bootstrap_on_joiner(struct hm_node *node, const struct hm_join *join);
/* Handles the message `candidacy`, which contains another node's candidacy and promise. */
void hm_cluster_bootstrap_on_message(struct hm_node *node, const struct hm_sender *sender,
                                     const struct hm_message *message);
/* Handles `hivemind control bootstrap`. */
void hm_cluster_bootstrap_on_command(struct hm_node *node, const struct hm_request *request);

/* Bootstraps a cluster with this node as its only member. */
void hm_cluster_bootstrap_create(struct hm_node *node);
/* Enters phase BOOTSTRAPPING with a new cluster id. Also resumes a bootstrap that a restart
 * interrupted. */
void hm_cluster_bootstrap_continue(struct hm_node *node);

/* Returns true if this node can still bootstrap a cluster or support another candidate: it has
 * role control, and has never been in a cluster. */
bool hm_cluster_bootstrap_is_undone(const struct hm_node *node);
/* Counts the control nodes that vote on the bootstrap. */
struct hm_electorate hm_cluster_bootstrap_electorate(const struct hm_node *node);
/* Returns true if `addr` refers to this node. A loopback address with this node's port also
 * does, unless the node advertises a loopback address, because Debian's /etc/hosts maps the
 * machine's own name to 127.0.1.1. */
bool hm_cluster_bootstrap_is_own_addr(const struct hm_node *node, const struct hm_addr *addr);
/* Records at startup that the marker file HM_NODE_BOOTSTRAP_FILE exists. */
void hm_cluster_bootstrap_set_marked(struct hm_node *node);
/* Returns true if the marker file exists. */
bool hm_cluster_bootstrap_is_marked(const struct hm_node *node);

/* ---- cluster_bootstrap_status.c ---- */

/* Explains in `hivemind status` why there is no cluster yet. */

/* Writes the explanation to `text`. Returns false if this node is not waiting for a bootstrap. */
bool hm_cluster_bootstrap_status_text(const struct hm_node *node, char *text, size_t size);
/* Returns true if this node knows no other node and may not bootstrap a cluster. That happens
 * when the first machine of a cluster loses its data, because its configuration needs no `join`
 * entries. */
bool hm_cluster_bootstrap_is_stranded(const struct hm_node *node);
/* Logs the explanation and emits HM_IO_ACTION_WAITING whenever the number of reachable control
 * nodes changes. */
void hm_cluster_bootstrap_status_report(struct hm_node *node);
