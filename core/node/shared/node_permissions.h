/* Permissions between nodes: which requests a node may make, and for whom. */
#pragma once

#include "core/node/shared/node_struct.h"

/* HM_DENIED: `from` may not make this request, or not for that session; it is logged. HM_BAD_BYTES:
 * the request does not decode. HM_NOT_LEADER: this node has just started and not applied its log
 * yet, so it cannot decide, even if it is the leader. */
HM_MUST_USE enum hm_status hm_permissions_submit(struct hm_node *node, const struct hm_id *from,
                                                 const struct hm_message *submit);
/* Are all records of this write those of scopes for which hm_scope_writer names a role? `auth`
 * judges the others. */
HM_MUST_USE bool hm_permissions_has_roles(const struct hm_request_write *write);
/* Leaves the values of records that belong to a role out of an event that is for this node, unless
 * it carries feed `state`. The new body is in `arena`. */
void hm_permissions_hide_values(const struct hm_node *node, const struct hm_id *from,
                                struct hm_event *event, struct hm_arena *arena);
/* May this node run commands that change what others have? None, the control socket, may. `role`
 * does what is asked; its members may, those with role control or dns, and those that
 * `auth: {commands: ..}` adds. Otherwise `why` gets a sentence that names some of them. */
HM_MUST_USE bool hm_permissions_command(const struct hm_node *node, const struct hm_id *from,
                                        const char *role, struct hm_buf *why);
HM_MUST_USE enum hm_status hm_permissions_join(struct hm_node *node, const struct hm_id *from,
                                               const struct hm_message *join);
/* HM_DENIED: the control socket asks what only nodes ask each other, or no
 * control node vouches for a question for the secret of a role. */
HM_MUST_USE enum hm_status hm_permissions_role_ask(struct hm_node *node,
                                                   const struct hm_sender *sender,
                                                   const struct hm_id *from,
                                                   const struct hm_message *message);

/* HM_SENDER_HOST, HM_SENDER_READER or HM_SENDER_CONTROL. */
enum hm_sender_class hm_permissions_class_of_member(const struct hm_node *node,
                                                    const struct hm_member *member);
/* Is this key revoked? Records can be false, so other nodes take a control node's key for revoked
 * only when it has left their trusted list. `had` gets the key's roles, as HM_HAD_*. */
HM_MUST_USE bool hm_permissions_is_revoked_key(const struct hm_node *node, const struct hm_id *key,
                                               uint8_t *had);
/* On a control node: may the id with this permit take part in a log of which it is a voter? One
 * that leaves loses its role first, and its votes afterwards. One that has come back without the
 * role keeps its place until it is replaced, but is not heard, and gets no entries. */
HM_MUST_USE bool hm_permissions_keeps_vote(const struct hm_node *node, const struct hm_id *id,
                                           const struct hm_permit *permit);
/* Does the member carry feed `state`, as all do that may change what others have? */
HM_MUST_USE bool hm_permissions_has_rights(const struct hm_node *node, const struct hm_id *id);
/* Does this node believe what that member tells of members? Plain hosts pass feed `members` on, and
 * one that was broken into could make itself a control node by it. So nodes that carry feed `state`
 * believe only each other. Hosts do the same after they were told false events. */
HM_MUST_USE bool hm_permissions_tells_members(const struct hm_node *node, const struct hm_id *id);
/* Is that a control node, as far as this node knows? */
HM_MUST_USE bool hm_permissions_is_control(const struct hm_node *node, const struct hm_id *id);

/* May this node send Raft's messages of a log that this control node carries? The participants of
 * the log may and trusted control nodes. Otherwise an attacker on another host could lead the log,
 * or end it with the highest term that there is. */
HM_MUST_USE bool hm_permissions_raft(struct hm_node *node, const struct hm_id *from,
                                     const struct hm_raft *raft);
/* Returns the member with this id; NULL: there is none, or its key is revoked. A revocation arrives
 * by feed `state` and the member's removal by feed `members`, so the member list alone can still
 * contain a revoked node. */
const struct hm_member *hm_permissions_find_member(const struct hm_node *node,
                                                   const struct hm_id *id);
