/* The former members that a restored control plane does not know, because they joined after the
 * backup was made. Such a node keeps running, but DNS and nginx no longer serve its instances. The
 * leader remembers the joins that it has refused, so that `hivemind doctor` can name these nodes.
 *
 * The list is only a report. Any holder of the cluster key can add an entry, so no entry grants
 * anything, and nothing is committed. */
#pragma once

#include "core/node/runtime/node_struct.h"

#define HM_UNADMITTED_NODES_MAX 64u

struct hm_unadmitted_node {
    struct hm_name name;
    struct hm_addr addr;
    hm_ms expires_at;
};

/* A zeroed struct is a valid empty list. */
struct hm_unadmitted_nodes {
    struct hm_unadmitted_node *items; /* each name occurs once */
    size_t count;                     /* <= HM_UNADMITTED_NODES_MAX */
    hm_ms incomplete_until;           /* until then, a node is missing because the list was full */
};

void hm_unadmitted_nodes_fini(struct hm_unadmitted_nodes *nodes);
/* Records that the leader has refused a join, because no authorization has the joining node's key.
 * Ignores a node that was never a member, and any join in a cluster that was never restored. */
void hm_unadmitted_nodes_add(const struct hm_node *node, struct hm_unadmitted_nodes *nodes,
                             const struct hm_join *join);
/* Removes the nodes that have sent no join for a minute, that were revoked, or whose name now
 * belongs to a member. */
void hm_unadmitted_nodes_prune(const struct hm_node *node, struct hm_unadmitted_nodes *nodes);
