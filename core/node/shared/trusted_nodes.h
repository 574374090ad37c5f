/* The key of this node, and whom it believes in a secure cluster (docs/security/node-keys.md).
 *
 * The list of trusted nodes has all keys that may have role control, and some consumers. A control
 * node makes it of its log; any other node gets it from one that is in the list that it had, or
 * that shows letters which lead there. It is kept in a file: a node that has one believes no
 * address any more. */
#pragma once

#include "core/node/shared/node_struct.h"

struct hm_trust {
    struct hm_node_key key;
    struct hm_root_key root;        /* the private root key; all zero except on control nodes */
    struct hm_buf letter;           /* message signed_letter, which goes with joins; may be empty */
    struct hm_node_with_key *nodes; /* the list; none: the cluster is open, or none was told yet */
    uint32_t count;
    /* Without a list: so many of `nodes` are the first control nodes, which `hivemind join` has
     * written into the file, with cluster 0. No other node lets this one in, or leads it. */
    uint32_t first_count;
    struct hm_node_ref revoked[64]; /* on a control node: revoked keys that had role control */
    uint32_t revoked_count;
    uint64_t cluster;
    struct hm_place date; /* epoch and index of the last event that the list covers */
    struct hm_id owner;   /* key id of the node that wrote the file of the list */
    /* A secure cluster has refused this node, which has no list yet. It asks no stranger then: it
     * would believe the first who lets it in. */
    bool was_refused;
    bool is_outdated;  /* this control node has applied events that may change the list */
    bool is_confirmed; /* a control node has let this node in since it made the list itself */
    /* The configuration has role control, and the list does not allow it: the node works without it
     * meanwhile. */
    bool withholds_control;
    hm_ms look_at;          /* see member/follow_trust.c */
    hm_ms asks_at;          /* when roles that are not allowed yet are asked for again */
    hm_ms letters_at;       /* see control/key_commands.c */
    struct hm_place wanted; /* the list is asked for until it has this date, */
    uint32_t asks_left;     /* but only so often: any host can emit that event */
};

/* At the start: takes key, letter and list from the files, or makes a key. HM_DAMAGED, with a
 * sentence in `error`. */
HM_MUST_USE enum hm_status hm_trust_recall(struct hm_node *node, const struct hm_disk_file *files,
                                           size_t count, struct hm_buf *error);
/* Then, when the cluster of the node is known. True: the node's id was derived from another key. */
bool hm_trust_has_lost_key(struct hm_node *node);
/* Writes the file of the list, if there is one. */
void hm_trust_keep(struct hm_node *node);
/* Replaces the list by a younger one. Any other only takes the keys out that it calls revoked: the
 * log may have been set back. The date stays, so that no old letter counts again. */
void hm_trust_take(struct hm_node *node, const struct hm_trusted_nodes *list);
/* On a control node: makes the list of the log, if it is outdated. */
void hm_trust_renew(struct hm_node *node);
/* The list as a message, which points into the node. */
struct hm_message hm_trust_list(const struct hm_node *node, uint64_t call);

static inline bool hm_trust_is_secure(const struct hm_node *node)
{
    return node->trust->count > 0;
}
/* Is the cluster secure, and has another consumer told this node the members? Nothing proves them.
 */
static inline bool hm_trust_borrows_members(const struct hm_node *node)
{
    return hm_trust_is_secure(node) && node->borrowing.members;
}
/* The entry of the list with this node id, or with this key; NULL: there is none. */
const struct hm_node_with_key *hm_trust_find_id(const struct hm_node *node, const struct hm_id *id);
const struct hm_node_with_key *hm_trust_find_key(const struct hm_node *node,
                                                 const struct hm_id *key);
/* May this key have role control? */
bool hm_trust_is_control(const struct hm_node *node, const struct hm_id *key);
/* Has this node only its first control nodes, and none of them has signed the present message? */
bool hm_trust_awaits_another(const struct hm_node *node);
/* As hm_peers_pick_control(), but in a secure cluster one of the list: borrowed members may be
 * false. */
bool hm_trust_pick_control(struct hm_node *node, struct hm_peer *out);

/* Asks a node that acts as a control node, and is not in the list, for its letters. */
void hm_trust_ask(struct hm_node *node, const struct hm_peer *stranger);
/* A random number that nobody can compute of others that he has heard. */
uint64_t hm_trust_secret_number(struct hm_node *node);
