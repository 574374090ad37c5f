/* Linearizable reads: the leader confirms its leadership before it responds (dissertation, 6.4). */
#include "core/log/raft/raft_internal.h"

#define READS_MAX 65536u

/* Returns the latest round acknowledged by a majority, including the leader. */
static uint64_t confirmed_round(const struct hm_raft *raft)
{
    uint64_t rounds[HM_RAFT_VOTERS_MAX];
    for (uint32_t i = 0; i < raft->voters_count; i++) {
        const struct raft_peer *peer = raft_peer_find(raft, &raft->voters[i].id);
        rounds[i] = peer ? peer->round_acked : raft->round;
    }
    return raft_voters_quorum(raft->voters, raft->voters_count, rounds);
}

/* A read waits until a majority acknowledges a round of messages sent after the read arrived
 * (dissertation, 6.4). Reads that arrive while a round is in flight share the next round. */
static void start_round(struct hm_raft *raft)
{
    for (size_t i = 0; i < raft->reads_count; i++) {
        raft->reads[i].round = raft->round + 1;
    }
    raft->round++;
    HM_EACH(raft->peers, raft->peers_count, peer) {
        peer->heartbeat_due = true;
    }
}

void raft_reads_confirm(struct hm_raft *raft)
{
    if (raft->role != HM_RAFT_LEADER || raft->reads_count == 0 ||
        raft->applied < raft->first_of_term) {
        return;
    }
    uint64_t round = confirmed_round(raft);
    size_t done = 0;
    while (done < raft->reads_count && raft->reads[done].round &&
           raft->reads[done].index <= raft->applied && raft->reads[done].round <= round) {
        hm_outbox_notify(&raft->outbox, HM_RAFT_READ_READY, NULL, raft->reads[done++].context);
    }
    HM_REMOVE(raft->reads, raft->reads_count, 0, done);
    if (raft->reads_count && raft->reads[0].round == 0) {
        start_round(raft);
        raft_reads_confirm(raft); /* a sole voter needs no answer */
    }
}

void raft_reads_lose(struct hm_raft *raft)
{
    for (size_t i = 0; i < raft->reads_count; i++) {
        hm_outbox_notify(&raft->outbox, HM_RAFT_READ_LOST, NULL, raft->reads[i].context);
    }
    raft->reads_count = 0;
}

enum hm_status hm_raft_read(struct hm_raft *raft, hm_ms now, uint64_t context)
{
    raft->now = hm_max(now, raft->now);
    if (raft->role != HM_RAFT_LEADER) {
        return HM_NOT_LEADER;
    }
    if (raft->reads_count == READS_MAX) {
        return HM_FULL;
    }
    HM_APPEND(raft->reads, raft->reads_count) =
        (struct raft_read){.context = context, .index = raft->commit};
    if (raft->reads_count == 1) {
        start_round(raft);
    }
    raft_reads_confirm(raft);
    return HM_OK;
}
