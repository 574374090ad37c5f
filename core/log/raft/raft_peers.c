/* The leader's per-peer replication state, and the time of the last contact with a quorum. */
#include "core/log/raft/raft_internal.h"

/* How long the leader keeps notifying a removed node, in election timeouts. */
#define LEAVING_ELECTIONS 10u

struct raft_peer *raft_peer_find(const struct hm_raft *raft, const struct hm_id *id)
{
    return HM_FIND(raft->peers, raft->peers_count, peer, hm_id_equal(&peer->peer.id, id));
}

static void free_peer(struct raft_peer *peer)
{
    hm_free(peer->flights);
    raft_snapshot_drop(peer->snapshot);
}

void raft_peers_clear(struct hm_raft *raft)
{
    for (size_t i = 0; i < raft->peers_count; i++) {
        free_peer(&raft->peers[i]);
    }
    raft->peers_count = 0;
}

static struct raft_peer *add_peer(struct hm_raft *raft)
{
    struct raft_peer *peer = &HM_APPEND(raft->peers, raft->peers_count);
    *peer = (struct raft_peer){.state = RAFT_REPLICATE,
                               .next = raft_log_last(&raft->log) + 1,
                               .last_received = raft->now,
                               .heartbeat_due = true,
                               .chunk_at = HM_NEVER};
    peer->flights = hm_alloc(raft->config.inflight_max, sizeof *peer->flights);
    return peer;
}

void raft_peers_sync(struct hm_raft *raft)
{
    HM_EACH(raft->voters, raft->voters_count, voter) {
        if (hm_id_equal(&voter->id, &raft->config.self.id)) {
            continue;
        }
        struct raft_peer *peer = raft_peer_find(raft, &voter->id);
        if (!peer) {
            peer = add_peer(raft);
        }
        peer->peer = (struct hm_peer){.id = voter->id, .addr = voter->addr};
        peer->voting = voter->voting;
        peer->leaving_until = 0;
    }
    size_t retained_count = 0;
    HM_EACH(raft->peers, raft->peers_count, peer) {
        bool stays = hm_raft_voter(raft, &peer->peer.id) != NULL;
        if (!stays && !peer->leaving_until) {
            peer->voting = false;
            peer->leaving_until = raft->now + LEAVING_ELECTIONS * raft->config.election_ms;
        }
        bool reported =
            !stays && peer->match >= raft->voters_index && peer->commit_sent >= raft->voters_index;
        if (!stays && (reported || raft->now >= peer->leaving_until)) {
            free_peer(peer);
        } else {
            raft->peers[retained_count++] = *peer;
        }
    }
    raft->peers_count = retained_count;
}

hm_ms raft_quorum_contact_time(const struct hm_raft *raft, hm_ms now)
{
    uint64_t last_received[HM_RAFT_VOTERS_MAX];
    for (uint32_t i = 0; i < raft->voters_count; i++) {
        const struct raft_peer *peer = raft_peer_find(raft, &raft->voters[i].id);
        last_received[i] = peer ? peer->last_received : now;
    }
    return raft_voters_quorum(raft->voters, raft->voters_count, last_received);
}
