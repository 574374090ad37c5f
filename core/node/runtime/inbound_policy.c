#include "core/node/runtime/inbound_policy.h"

#include "core/node/runtime/generation.h"
#include "core/node/runtime/node_permissions.h"
#include "core/node/runtime/policy.h"
#include "core/node/runtime/trusted_nodes.h"

enum hm_sender_class hm_inbound_classify(const struct hm_node *node, const struct hm_id *id,
                                         const struct hm_id *key)
{
    const struct hm_member *member = hm_permissions_find_member(node, id);
    if (member) {
        return hm_permissions_class_of_member(node, member);
    }
    uint8_t roles_had;
    struct hm_id owner = hm_key_id_in(id);
    if (hm_permissions_is_revoked_key(node, &owner, &roles_had)) {
        return HM_SENDER_REVOKED;
    }
    /* The member list can lack control nodes: on a control node that has not applied its log, and
     * on a node that has an unverified list from a peer. */
    bool is_unlisted_control =
        node->is_control
            ? !hm_inbound_refuses_nonmembers(node) && hm_permissions_is_control(node, id)
            : hm_trust_has_unverified_members(node) && hm_trust_is_control(node, key);
    if (is_unlisted_control) {
        return HM_SENDER_CONTROL;
    }
    return hm_generation_knows_log(node) ? HM_SENDER_UNKNOWN : HM_SENDER_UNVERIFIED;
}

/* ---- transport ---- */

static bool accepts_datagram(const struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_policy *policy)
{
    if (policy->transport == HM_OVER_FEED) {
        return !node->carries_state || !hm_permissions_replicates_records(node, &sender->peer.id);
    }
    return policy->transport == HM_OVER_ANY;
}

bool hm_inbound_accepts_frame(const struct hm_node *node, const struct hm_sender *sender,
                              bool is_stream, enum hm_message_kind kind)
{
    const struct hm_policy *policy = hm_policy_of(kind);
    bool is_restricted = sender->class == HM_SENDER_REVOKED || sender->class == HM_SENDER_LITE;
    if (is_restricted && !hm_policy_allows(policy, sender->class)) {
        return false;
    }
    return is_stream ? !hm_id_is_none(&sender->key) : accepts_datagram(node, sender, policy);
}

/* ---- scope ---- */

/* Returns the cluster id in a message of scope CLUSTER or JOIN, or 0 if the message has none. */
static uint64_t find_named_cluster(const struct hm_message *message)
{
    switch ((int)message->kind) {
    case HM_MSG_join:
        return message->join.cluster;
    case HM_MSG_joined:
        return message->joined.cluster;
    case HM_MSG_generation:
        return message->generation.cluster;
    case HM_MSG_trusted_query:
        return message->trusted_query.cluster;
    case HM_MSG_trusted_nodes:
        return message->trusted_nodes.cluster;
    case HM_MSG_keepalive:
        return message->keepalive.cluster;
    default:
        return 0;
    }
}

enum hm_inbound_scope hm_inbound_check_scope(const struct hm_node *node, uint64_t header,
                                             const struct hm_message *message)
{
    enum hm_policy_scope scope = hm_policy_of(message->kind)->scope;
    bool is_in_scope;
    if (scope == HM_SCOPE_ANY) {
        is_in_scope = true;
    } else if (node->cluster == 0 || header == 0) {
        is_in_scope = scope == HM_SCOPE_BOOTSTRAP || scope == HM_SCOPE_JOIN;
    } else if (header == hm_generation_mark(node)) {
        is_in_scope = true;
    } else if (scope == HM_SCOPE_LIVENESS) {
        /* A suspicion about a third node is relevant only to the control plane of the sender's
         * generation. */
        bool is_about_third =
            message->kind == HM_MSG_suspect && !hm_id_equal(&message->suspect.target, &node->id);
        return is_about_third ? HM_INBOUND_OUT_OF_SCOPE : HM_INBOUND_LIVENESS_ONLY;
    } else {
        is_in_scope = (scope == HM_SCOPE_CLUSTER || scope == HM_SCOPE_JOIN) &&
                      find_named_cluster(message) == node->cluster;
    }
    return is_in_scope ? HM_INBOUND_IN_SCOPE : HM_INBOUND_OUT_OF_SCOPE;
}

/* ---- sender ---- */

static bool is_consumer(const struct hm_node *node, const struct hm_id *id)
{
    const struct hm_member *member = hm_members_find(&node->view->members, id);
    return (member && member->feeds & HM_MEMBER_CONSUMES) || hm_permissions_is_control(node, id);
}

static bool meets_subject(const struct hm_node *node, const struct hm_id *id,
                          const struct hm_policy *policy, const struct hm_message *message)
{
    if (policy->conditions & HM_IF_CONSUMER) {
        return (policy->subject && hm_policy_is_subject(message, id)) || is_consumer(node, id);
    }
    return policy->conditions & HM_IF_RELAY || hm_policy_is_subject(message, id);
}

static bool meets_feed_conditions(const struct hm_node *node, const struct hm_id *id,
                                  uint32_t conditions, const struct hm_message *message)
{
    if (!(conditions & (HM_IF_FEED_READER | HM_IF_FEED_SOURCE))) {
        return true;
    }
    /* All feed messages begin with the number of the feed. */
    if (message->feed_event.feed == HM_FEED_MEMBERS) {
        return !(conditions & HM_IF_FEED_SOURCE) || hm_permissions_reports_members(node, id);
    }
    return !(conditions & HM_IF_FEED_READER) || hm_permissions_replicates_records(node, id);
}

/* After invalid events, a node accepts state only in bulk from control nodes. Its peers may have
 * received the same invalid events. */
static bool meets_strict_conditions(const struct hm_node *node, const struct hm_id *id,
                                    uint32_t conditions)
{
    if (node->now >= node->strict_until) {
        return true;
    }
    return !(conditions & HM_IF_NOT_STRICT) &&
           (!(conditions & HM_IF_STRICT_CONTROL) || hm_permissions_is_control(node, id));
}

static bool meets_forwarding_condition(const struct hm_node *node, const struct hm_sender *sender,
                                       uint32_t conditions)
{
    return !(conditions & HM_IF_VIA_CONTROL) || node->is_control ||
           hm_trust_is_control(node, &sender->key);
}

enum hm_inbound_decision hm_inbound_check_sender(const struct hm_node *node,
                                                 const struct hm_sender *sender,
                                                 const struct hm_message *message)
{
    const struct hm_policy *policy = hm_policy_of(message->kind);
    const struct hm_id *id = &sender->peer.id;
    bool is_allowed = hm_policy_allows(policy, sender->class);
    if (sender->class == HM_SENDER_SELF) {
        return is_allowed ? HM_INBOUND_ALLOWED : HM_INBOUND_DENIED;
    }
    if (!meets_forwarding_condition(node, sender, policy->conditions)) {
        return HM_INBOUND_DENIED; /* membership would not help, so the sender gets no response */
    }
    bool is_member = HM_FROM(sender->class) & HM_FROM_MEMBERS;
    bool is_refused_probe = policy->conditions & HM_IF_PROBE && hm_generation_knows_log(node);
    if (!is_member && policy->senders & HM_FROM_MEMBERS && (!is_allowed || is_refused_probe)) {
        return HM_INBOUND_NOT_MEMBER;
    }
    is_allowed = is_allowed && meets_subject(node, id, policy, message) &&
                 meets_feed_conditions(node, id, policy->conditions, message) &&
                 meets_strict_conditions(node, id, policy->conditions);
    return is_allowed ? HM_INBOUND_ALLOWED : HM_INBOUND_DENIED;
}
