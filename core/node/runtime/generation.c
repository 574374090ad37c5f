/* Tracks which generation of the event log this node follows, and rejects peers in other
 * generations. */
#include "core/node/runtime/generation.h"

#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/node_struct.h"

#define REFUSE_EVERY_MS 1000u

/* Number of rate limit slots, which are indexed by a hash of peer id and message kind. */
#define PEER_SLOTS 256u

struct hm_refused_peers {
    hm_ms announce_at[PEER_SLOTS]; /* earliest time for the next message to the peer */
};

const struct hm_subsystem hm_subsystem_refused_peers = {.size = sizeof(struct hm_refused_peers)};

uint64_t hm_generation_mark(const struct hm_node *node)
{
    uint64_t mark = node->cluster ^ (node->generation_durable * UINT64_C(0x9e3779b97f4a7c15));
    return mark ? mark : node->cluster; /* 0 is reserved for nodes without a cluster */
}

void hm_generation_adopt(struct hm_node *node, uint64_t generation)
{
    node->generation = generation;
    node->generation_durable = generation;
    hm_io_queue_add(node, &(struct hm_io_action){.kind = HM_IO_ACTION_CLUSTER,
                                                 .number = hm_generation_mark(node)});
}

bool hm_generation_participates_in_log(const struct hm_node *node)
{
    return node->control.raft && node->phase != HM_PHASE_FENCED &&
           !(node->phase == HM_PHASE_IDENTIFYING && node->generation_seen);
}

const char *hm_generation_fence_text(void)
{
    return "the control plane was recovered without this node, so this node has stopped serving. "
           "Run `hivemind control rejoin` here to quarantine its control data and rejoin";
}

bool hm_generation_may_notify(struct hm_node *node, const struct hm_id *id,
                              enum hm_message_kind kind)
{
    hm_ms *announce_at =
        &node->refused_peers->announce_at[hm_hash_id(node->config.seed + kind, id) % PEER_SLOTS];
    if (node->now < *announce_at) {
        return false;
    }
    *announce_at = node->now + REFUSE_EVERY_MS;
    return true;
}

void hm_generation_refuse_peer(struct hm_node *node, const struct hm_peer *peer,
                               enum hm_status status, const char *reason)
{
    if (hm_generation_may_notify(node, &peer->id, HM_MSG_refusal)) {
        hm_generation_send_refusal(node, peer, status, reason);
    }
}

void hm_generation_notify(struct hm_node *node, const struct hm_peer *peer)
{
    if (hm_generation_may_notify(node, &peer->id, HM_MSG_generation)) {
        hm_generation_send(node, peer);
    }
}

void hm_generation_send(struct hm_node *node, const struct hm_peer *peer)
{
    hm_io_queue_send(
        node, peer,
        &HM_MSG(generation, .cluster = node->cluster, .generation = node->generation_durable));
}

void hm_generation_send_refusal(struct hm_node *node, const struct hm_peer *peer,
                                enum hm_status status, const char *reason)
{
    hm_io_queue_send(node, peer,
                     &HM_MSG(refusal, .status = (uint16_t)status,
                             .reason = hm_bytes_of_text(reason), .cluster = node->cluster,
                             .generation = node->generation_durable));
}

bool hm_generation_knows_log(const struct hm_node *node)
{
    const struct hm_control *control = &node->control;
    return control->raft && node->view->cluster && hm_raft_has_quorum(control->raft, node->now) &&
           hm_raft_is_current(control->raft) &&
           hm_participant_applied(control->log) >= hm_raft_commit(control->raft);
}
