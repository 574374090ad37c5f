/* What a node of a secure cluster may send to whom (hm_node_judge_receiver). Anybody with the
 * cluster key can listen at an address, and a payload may wait in a queue while its receiver is
 * revoked. So each receiver has a rank, by the key that it has proved, and each message needs one.
 */
#include "core/node/shared/envelope.h"
#include "core/node/shared/node_permissions.h"
#include "core/node/shared/trusted_nodes.h"
#include "core/state/permit_rules.h"
#include "core/state/permits.h"

/* From the highest. A message of class STREAM without a row in `needs` goes to readers alone. */
enum rank {
    READER,    /* it may have all records; at a plain host: it is among the trusted nodes */
    PERMITTED, /* the log has let its key in */
    UNCHECKED, /* any other key at a plain host, which has no permits to tell them apart */
    STRANGER,  /* its key has no permit */
    REVOKED,
    IMPOSTOR, /* its id belongs to another key */
};

/* The lowest rank that gets a message. may_receive() has those that depend on the content. */
static const enum rank needs[] = {
    /* Why a node is not let in. */
    [HM_MSG_refusal] = IMPOSTOR,
    [HM_MSG_reach_stream] = IMPOSTOR,
    [HM_MSG_rival] = IMPOSTOR,
    /* Nodes find each other by these, also one whose permit has not arrived here yet. */
    [HM_MSG_join] = STRANGER,
    [HM_MSG_joined] = STRANGER,
    [HM_MSG_founding] = STRANGER,
    [HM_MSG_give_way] = STRANGER,
    [HM_MSG_trusted_ask] = STRANGER,
    [HM_MSG_path_stream] = STRANGER,
    /* These have only terms, indexes, versions, and what DNS tells everybody. */
    [HM_MSG_vote_request] = STRANGER,
    [HM_MSG_vote_reply] = STRANGER,
    [HM_MSG_append_reply] = STRANGER,
    [HM_MSG_snapshot_reply] = STRANGER,
    [HM_MSG_forgotten] = STRANGER,
    [HM_MSG_report] = STRANGER,
    [HM_MSG_feed_pull] = STRANGER,
    [HM_MSG_feed_behind] = STRANGER,
    [HM_MSG_records_pull] = STRANGER,
    [HM_MSG_push] = STRANGER,
    [HM_MSG_pushed] = STRANGER,
    [HM_MSG_version_query] = STRANGER,
    [HM_MSG_version_reply] = STRANGER,
    [HM_MSG_checks_query] = STRANGER,
    /* What a plain host tells of itself. */
    [HM_MSG_answer] = UNCHECKED,
    [HM_MSG_status_reply] = UNCHECKED,
    [HM_MSG_checks_reply] = UNCHECKED,
    /* The outcome of a request. */
    [HM_MSG_submitted] = PERMITTED,
};

static enum rank rank_needed(enum hm_message_kind kind)
{
    if ((size_t)kind < HM_COUNT(needs) && needs[kind] != READER) {
        return needs[kind];
    }
    /* The cluster key opens a datagram anyway. The handler of a command has judged its asker. */
    return hm_message_class(kind) == HM_CLASS_DATAGRAM  ? STRANGER
           : hm_message_class(kind) == HM_CLASS_CONTROL ? PERMITTED
                                                        : READER;
}

/* The first message of a payload stands for all: others are its extra, or of the same feed. It is
 * decoded only where the rank does not suffice for its kind. */
static bool may_receive(enum rank rank, struct hm_bytes payload, bool was_control)
{
    struct hm_reader in = hm_reader_of(payload);
    struct hm_peer sender;
    if (!hm_envelope_get(&in, &sender)) {
        return false;
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    struct hm_reader whole = in;
    enum hm_message_kind kind = (enum hm_message_kind)hm_get_varint(&in);
    bool is_outcome = kind == HM_MSG_answer || kind == HM_MSG_submitted;
    if (hm_act_is_feed_datagram(kind) || kind == HM_MSG_feed_range) {
        return rank <= STRANGER && hm_act_feed_of(in) == HM_FEED_MEMBERS;
    }
    if (rank <= rank_needed(kind) || (was_control && is_outcome)) { /* it may have revoked itself */
        return true;
    }
    if ((!is_outcome && kind != HM_MSG_joined && kind != HM_MSG_records_page) ||
        hm_message_decode(&whole, &arena, &message) != HM_OK) {
        return false;
    }
    if (kind == HM_MSG_records_page) {
        return rank <= PERMITTED && message.records_page.status == HM_DENIED;
    }
    if (kind == HM_MSG_answer) { /* a control node that has just started knows no permits */
        return rank <= STRANGER && message.answer.status == HM_BUSY;
    }
    return (kind == HM_MSG_joined ? message.joined.status : message.submitted.status) != HM_OK;
}

/* `had` gets the roles of a revoked key, as HM_HAD_*. */
static enum rank rank_of(const struct hm_node *node, const struct hm_id *id,
                         const struct hm_id *key, uint8_t *had)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_permit permit;
    struct hm_id owner = hm_key_id_in(id);
    bool is_owner = !hm_id_is_none(key) && hm_id_equal(&owner, key);
    if (!node->carries_state) {
        return !hm_trust_find_key(node, &owner) ? UNCHECKED : is_owner ? READER : IMPOSTOR;
    }
    bool is_member = hm_members_find(&node->view->members, id);
    if (is_member && is_owner) {
        return hm_permissions_has_rights(node, id) ? READER : PERMITTED;
    }
    if (hm_permissions_is_revoked_key(node, key, had)) {
        *had = is_owner ? *had : 0;
        return REVOKED;
    }
    *had = 0;
    bool has_permit = hm_permits_of_key(node->view, &owner, &arena, &permit);
    bool is_control = hm_permissions_is_control(node, id) ||
                      (has_permit && hm_permissions_keeps_vote(node, id, &permit));
    if (!is_member && !is_control && !has_permit && !hm_trust_find_id(node, id)) {
        return STRANGER;
    }
    return !is_owner ? IMPOSTOR : is_control ? READER : PERMITTED;
}

bool hm_node_knows(const struct hm_node *node, const struct hm_id *id, const struct hm_id *key_id)
{
    uint8_t had = 0;
    return (hm_members_find(&node->view->members, id) && hm_id_fits(id, key_id)) ||
           rank_of(node, id, key_id, &had) <= PERMITTED;
}

static bool is_root_key(struct hm_bytes payload)
{
    struct hm_reader in = hm_reader_of(payload);
    struct hm_peer sender;
    return hm_envelope_get(&in, &sender) && hm_get_varint(&in) == HM_MSG_root_key_reply;
}

enum hm_status hm_node_judge_receiver(const struct hm_node *node, const struct hm_id *id,
                                      const struct hm_id *key_id, struct hm_bytes payload)
{
    uint8_t had = 0;
    if (is_root_key(payload) && !hm_trust_is_control(node, key_id)) {
        return HM_DENIED;
    }
    enum rank rank = rank_of(node, id, key_id, &had);
    if (rank == READER || may_receive(rank, payload, had & HM_HAD_CONTROL)) {
        return HM_OK;
    }
    return rank == IMPOSTOR ? HM_UNSEALED : HM_DENIED;
}
