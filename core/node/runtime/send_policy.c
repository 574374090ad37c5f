/* Applies the policy (policy.h) to outgoing messages. Anyone with the cluster key can listen at
 * an address, and a receiver can be revoked while a payload is queued. Therefore the receiver is
 * ranked by its authenticated key, at the time when the payload is written. */
#include "core/node/runtime/envelope.h"
#include "core/node/runtime/node_permissions.h"
#include "core/node/runtime/policy.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/state/authorization/authorization.h"

/* A refusal contains no cluster data, so it may go to a lower rank than the row allows. */
static bool may_receive_refusal(enum hm_policy_rank rank, const struct hm_message *message)
{
    switch ((int)message->kind) {
    case HM_MSG_records_page:
        return rank <= HM_TO_AUTHORIZED && message->records_page.status == HM_DENIED;
    case HM_MSG_answer: /* a control node that has just started has no authorization records */
        return rank <= HM_TO_UNKNOWN && message->answer.status == HM_BUSY;
    case HM_MSG_joined:
        return message->joined.status != HM_OK;
    case HM_MSG_submitted:
        return message->submitted.status != HM_OK;
    default:
        return false;
    }
}

/* The first message decides for the whole payload: any further messages are its attachment, or
 * belong to the same feed. The message is decoded only if the rank is too low for its kind. */
static bool may_receive(enum hm_policy_rank rank, struct hm_bytes payload, bool was_control)
{
    struct hm_reader in = hm_reader_of(payload);
    struct hm_peer sender;
    if (!hm_envelope_get(&in, &sender)) {
        return false;
    }
    struct hm_reader message_reader = in;
    enum hm_message_kind kind = (enum hm_message_kind)hm_get_varint(&in);
    if ((hm_io_action_is_feed_datagram(kind) || kind == HM_MSG_feed_range) && rank > HM_TO_READER &&
        hm_io_action_feed_of(in) != HM_FEED_MEMBERS) {
        return false;
    }
    /* A control node that has revoked itself still gets the outcome of that command. */
    bool is_outcome = kind == HM_MSG_answer || kind == HM_MSG_submitted;
    if (rank <= hm_policy_of(kind)->receivers || (was_control && is_outcome)) {
        return true;
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    return (is_outcome || kind == HM_MSG_joined || kind == HM_MSG_records_page) &&
           hm_message_decode(&message_reader, &arena, &message) == HM_OK &&
           may_receive_refusal(rank, &message);
}

/* Returns the rank of a receiver. For a revoked key, stores its roles in `had`, as HM_HAD_*
 * bits. */
static enum hm_policy_rank rank_of(const struct hm_node *node, const struct hm_id *id,
                                   const struct hm_id *key, uint8_t *had)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization authorization;
    struct hm_id owner = hm_key_id_in(id);
    bool is_owner = !hm_id_is_none(key) && hm_id_equal(&owner, key);
    if (!node->carries_state) {
        if (!hm_trust_find_key(node, &owner)) {
            return HM_TO_UNVERIFIED;
        }
        if (is_owner) {
            return HM_TO_READER;
        }
        return HM_TO_IMPOSTOR;
    }
    bool is_member = hm_permissions_find_member(node, id);
    if (is_member && is_owner) {
        return hm_permissions_replicates_records(node, id) ? HM_TO_READER : HM_TO_AUTHORIZED;
    }
    if (hm_permissions_is_revoked_key(node, key, had)) {
        if (!is_owner) {
            *had = 0;
        }
        return HM_TO_REVOKED;
    }
    *had = 0;
    bool has_authorization = hm_authorization_of_key(node->view, &owner, &arena, &authorization);
    bool is_control = hm_permissions_is_control(node, id) ||
                      (has_authorization && hm_permissions_keeps_vote(node, id, &authorization));
    if (!is_member && !is_control && !has_authorization && !hm_trust_find_id(node, id)) {
        return HM_TO_UNKNOWN;
    }
    if (!is_owner) {
        return HM_TO_IMPOSTOR;
    }
    if (is_control) {
        return HM_TO_READER;
    }
    return HM_TO_AUTHORIZED;
}

bool hm_node_knows_peer(const struct hm_node *node, const struct hm_id *id,
                        const struct hm_id *key_id)
{
    uint8_t had = 0;
    return (hm_permissions_find_member(node, id) && hm_id_matches_key(id, key_id)) ||
           rank_of(node, id, key_id, &had) <= HM_TO_AUTHORIZED;
}

bool hm_node_is_control_key(const struct hm_node *node, const struct hm_id *key_id)
{
    return hm_trust_is_control(node, key_id);
}

enum hm_status hm_node_authorize_receiver(const struct hm_node *node, const struct hm_id *id,
                                          const struct hm_id *key_id, struct hm_bytes payload)
{
    uint8_t had = 0;
    enum hm_policy_rank rank = rank_of(node, id, key_id, &had);
    if (rank == HM_TO_READER && hm_trust_is_control(node, key_id)) {
        rank = HM_TO_CONTROL;
    }
    if (may_receive(rank, payload, had & HM_HAD_CONTROL)) {
        return HM_OK;
    }
    return rank == HM_TO_IMPOSTOR ? HM_UNSEALED : HM_DENIED;
}
