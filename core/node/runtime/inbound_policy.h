/* Classifies the sender of a frame, and applies the policy (policy.h) to incoming messages. A
 * message from another node must pass the three checks below, in order. */
#pragma once

#include "core/node/runtime/node_struct.h"
#include "core/node/runtime/policy.h"

/* Returns the sender class of the node with this id. The transport has authenticated the id.
 * `key` is the key that signed the stream, or none for a datagram. */
enum hm_sender_class hm_inbound_classify(const struct hm_node *node, const struct hm_id *id,
                                         const struct hm_id *key);

/* Returns true if this is a control node that has applied its log, and can therefore reject
 * nodes as non-members. A node that is giving up the role cannot, because the log may have
 * continued without it. */
static inline bool hm_inbound_refuses_nonmembers(const struct hm_node *node)
{
    return node->is_control && node->view->cluster != 0 && !node->gives_up_control;
}

/* Checks the transport, and denies revoked keys and lite clients what their rows do not allow. A
 * message that fails gets no response of any kind. */
HM_MUST_USE bool hm_inbound_accepts_frame(const struct hm_node *node,
                                          const struct hm_sender *sender, bool is_stream,
                                          enum hm_message_kind kind);

enum hm_inbound_scope {
    HM_INBOUND_IN_SCOPE,
    HM_INBOUND_LIVENESS_ONLY, /* from another generation: shows only that the sender is running */
    HM_INBOUND_OUT_OF_SCOPE,
};
/* Checks the message's cluster and generation against its policy row. `header` is the cluster
 * number in the frame header, or 0 if the sender has no cluster. */
enum hm_inbound_scope hm_inbound_check_scope(const struct hm_node *node, uint64_t header,
                                             const struct hm_message *message);

enum hm_inbound_decision {
    HM_INBOUND_ALLOWED,
    HM_INBOUND_NOT_MEMBER, /* denied, because the row requires a member */
    HM_INBOUND_DENIED,
};
/* Checks the sender's class, the subject and the conditions. The dispatcher checks HM_IF_VOTER,
 * HM_IF_COMMAND and HM_IF_REQUEST_TABLE, which depend on higher layers. */
enum hm_inbound_decision hm_inbound_check_sender(const struct hm_node *node,
                                                 const struct hm_sender *sender,
                                                 const struct hm_message *message);
