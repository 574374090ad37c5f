/* The keys of this node, and the nodes that it trusts (docs/security/node-keys.md).
 *
 * The list of trusted nodes has all keys that may have role control, and some nodes with all
 * records. A control node derives the list from its log. Any other node receives it from a control
 * node that is in its present list or shows a control certificate (wire/root_key.h). A list
 * replaces only an older list, so a former control node that still has the root key loses by its
 * epoch.
 *
 * The file `trusted` is a cache: it lets a node start while no control node responds. */
#pragma once

#include "core/node/shared/node_struct.h"

struct hm_trust {
    struct hm_node_key key;
    struct hm_root_key root;        /* the private root key; all zero except on control nodes */
    struct hm_buf letter;           /* message signed_letter, which goes with joins; may be empty */
    struct hm_node_with_key *nodes; /* the list; empty: none was received yet */
    uint32_t count;
    uint64_t cluster;
    struct hm_place date; /* epoch and index of the last event that the list covers */
    bool is_outdated;     /* this control node has applied events that may change the list */
    /* The configuration has role control, and the list does not allow it: the node works without it
     * meanwhile. */
    bool withholds_control;
    hm_ms look_at;          /* see member/follow_trust.c */
    hm_ms asks_at;          /* when roles that are not allowed yet are asked for again */
    struct hm_place wanted; /* the list is asked for until it has this date, */
    uint32_t asks_left;     /* but only so often: any host can emit that event */
};

/* At the start: takes key, letter and list from the files, or makes a key. HM_DAMAGED, with a
 * sentence in `error`. */
HM_MUST_USE enum hm_status hm_trust_recall(struct hm_node *node, const struct hm_disk_file *files,
                                           size_t count, struct hm_buf *error);
/* Then, when the cluster of the node is known. True: the node's id was derived from another key. */
bool hm_trust_has_lost_key(struct hm_node *node);
/* Replaces the list by a newer list, or by the list of another cluster. The caller has checked that
 * the list comes from a control node, and that this node is in no other cluster. */
void hm_trust_take(struct hm_node *node, const struct hm_trusted_nodes *list);
/* On a control node: makes the list of the log, if it is outdated. */
void hm_trust_renew(struct hm_node *node);
/* On a control node: sends the list, with this node's control certificate. `call`: the join that
 * this node accepts; 0: there is none. */
void hm_trust_send_list(struct hm_node *node, const struct hm_peer *to, uint64_t call);
/* Issues this node's control certificate into `out`. Empty: this node has no root key. */
struct hm_bytes hm_trust_certify(const struct hm_node *node, uint64_t cluster,
                                 uint8_t out[HM_SIGNATURE_BYTES]);
/* Is this a valid control certificate for the key that signed the present stream? */
bool hm_trust_is_certified(const struct hm_node *node, const struct hm_sender *sender,
                           uint64_t cluster, struct hm_bytes certificate);

static inline bool hm_trust_has_list(const struct hm_node *node)
{
    return node->trust->count > 0;
}

/* Has a node that is not a control node given this node the members? */
static inline bool hm_trust_borrows_members(const struct hm_node *node)
{
    return node->provenance.members == HM_STATE_FROM_PEER;
}
/* The entry of the list with this node id, or with this key; NULL: there is none. */
const struct hm_node_with_key *hm_trust_find_id(const struct hm_node *node, const struct hm_id *id);
const struct hm_node_with_key *hm_trust_find_key(const struct hm_node *node,
                                                 const struct hm_id *key);
/* May this key have role control? */
bool hm_trust_is_control(const struct hm_node *node, const struct hm_id *key);
/* Like hm_peers_pick_control(), but picks a node of the list: unverified members may be false. */
bool hm_trust_pick_control(struct hm_node *node, struct hm_peer *out);

/* Requests the list and the certificate from a node that acts as a control node, but is not in the
 * list. */
void hm_trust_ask(struct hm_node *node, const struct hm_peer *stranger);
/* A random number that nobody can compute of others that he has heard. */
uint64_t hm_trust_secret_number(struct hm_node *node);
