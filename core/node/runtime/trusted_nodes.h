/* The keys of this node, and the nodes that it trusts (docs/security/node-keys.md).
 *
 * The trusted list contains all keys that may have role control, and some nodes that replicate
 * the records. A control node derives the list from its log. Any other node receives the list
 * from a control node that is in its current list or presents a control certificate
 * (wire/root_key.h). A list replaces only an older list, so the list of a former control node
 * that still has the root key is rejected because of its older epoch.
 *
 * The file `trusted` is a cache that lets a node start while no control node responds. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Loads the node key, the endorsement, the root key and the trusted list at startup. Generates the
 * node key if its file is missing. Returns HM_DAMAGED and appends a message to `error` if the
 * key file is corrupt. */
HM_MUST_USE enum hm_status hm_trust_load(struct hm_node *node, const struct hm_disk_file *files,
                                         size_t count, struct hm_buf *error);
/* Returns true if the node's id was derived from a different key. Call this after the node's
 * cluster is known: it also discards a trusted list that belongs to another cluster. */
bool hm_trust_has_lost_key(struct hm_node *node);
/* Replaces the trusted list if `list` is newer or belongs to another cluster. The caller must
 * have checked that `list` comes from a control node, and that this node is not in a different
 * cluster. */
void hm_trust_accept_list(struct hm_node *node, const struct hm_trusted_nodes *list);
/* On a control node, rebuilds the trusted list from the log if the list is outdated. */
void hm_trust_renew(struct hm_node *node);
/* On a control node, sends the trusted list with this node's control certificate. `call`
 * identifies the join that this node accepts, or is 0. */
void hm_trust_send_list(struct hm_node *node, const struct hm_peer *to, uint64_t call);
/* Returns this node's control certificate, which is valid until the next call. The result is empty
 * if this node has no root key. */
struct hm_bytes hm_trust_certify(const struct hm_node *node, uint64_t cluster);
/* Returns true if `certificate` is a valid control certificate for the key that signed the
 * sender's stream. */
bool hm_trust_is_certified(const struct hm_node *node, const struct hm_sender *sender,
                           uint64_t cluster, struct hm_bytes certificate);

/* Returns true if the member list is unverified, because it came from a node that is not a
 * control node. */
static inline bool hm_trust_has_unverified_members(const struct hm_node *node)
{
    return node->provenance.members == HM_STATE_FROM_PEER;
}
/* Return the entry of the trusted list with this node id or this key, or NULL. */
const struct hm_node_with_key *hm_trust_find_id(const struct hm_node *node, const struct hm_id *id);
const struct hm_node_with_key *hm_trust_find_key(const struct hm_node *node,
                                                 const struct hm_id *key);
/* Returns true if the trusted list allows role control for this key. */
bool hm_trust_is_control(const struct hm_node *node, const struct hm_id *key);
/* Like hm_peers_pick_control(), but picks a node from the trusted list, because an unverified
 * member list may be forged. */
bool hm_trust_pick_control(struct hm_node *node, struct hm_peer *out);

/* Requests the list and the certificate from a node that acts as a control node, but is not in the
 * list. */
void hm_trust_request_list(struct hm_node *node, const struct hm_peer *unknown_peer);
/* Returns a random number that an attacker cannot predict from other random numbers that this
 * node has sent. */
uint64_t hm_trust_secret_number(struct hm_node *node);

/* Returns the private root key, which is all zero unless this control node has the key. */
const struct hm_root_key *hm_trust_root_key(const struct hm_node *node);
/* Copies `root` into memory as the private root key. Does not write the key file. */
void hm_trust_set_root_key(struct hm_node *node, const struct hm_root_key *root);
/* Wipes the private root key from memory. Does not remove the key file. */
void hm_trust_wipe_root_key(struct hm_node *node);
/* Returns the encoded endorsement of the node key, which is attached to joins. The result may be
 * empty, and is valid until the node is freed. */
struct hm_bytes hm_trust_endorsement(const struct hm_node *node);
/* Returns true if the node has a trusted list. */
bool hm_trust_has_list(const struct hm_node *node);
/* Return the entries of the trusted list, which are valid until the list is replaced, and the
 * number of entries. */
const struct hm_node_with_key *hm_trust_nodes(const struct hm_node *node);
uint32_t hm_trust_count(const struct hm_node *node);
/* Records that an applied event may have changed the trusted list, so that hm_trust_renew()
 * rebuilds the list. */
void hm_trust_mark_outdated(struct hm_node *node);
/* Records that the node runs without its configured role control, because the trusted list does not
 * allow the role. The node restarts when the role is allowed. */
void hm_trust_withhold_control(struct hm_node *node);
