/* Invariants of the Raft engine, asserted after every input so that a bug aborts the process
 * before it affects other nodes. Conditions that a message or a committed entry could violate
 * are validated on input instead, because an assertion would crash all voters at once. */
#include "core/log/raft/raft_internal.h"

/* base <= applied <= commit <= last. While the leader's snapshot is being written, the log
 * already starts after the snapshot, which is not applied yet. */
static void check_log(const struct hm_raft *raft)
{
    uint64_t last = raft_log_last(&raft->log);
    uint64_t term = 0;
    HM_ASSERT(raft->applied <= raft->commit);
    HM_ASSERT(raft->commit <= last);
    HM_ASSERT(raft->installing || raft->log.base_index <= raft->applied);
    HM_ASSERT(raft_log_term(&raft->log, last, &term) && term <= raft->term);
    HM_ASSERT(raft->voters_index <= last);
    HM_ASSERT(raft->queued_bytes <= raft->config.queue_bytes_max);
}

/* Durable entries are a prefix of the written entries, which are a prefix of the log. */
static void check_disk(const struct hm_raft *raft)
{
    HM_ASSERT(raft->durable_number <= raft->number);
    HM_ASSERT(raft->hard_number <= raft->number);
    HM_ASSERT(raft->durable_index < raft->unsaved);
    HM_ASSERT(raft->unsaved <= raft_log_last(&raft->log) + 1);
    HM_ASSERT(raft->writes_count == 0 || raft->writes[0].number > raft->durable_number);
}

/* A leader has voted for itself in this term, and has sent no entry that its log does not have. */
static void check_leader(const struct hm_raft *raft)
{
    uint64_t last = raft_log_last(&raft->log);
    HM_ASSERT(!raft->failed && !raft->installing);
    HM_ASSERT(hm_id_equal(&raft->vote, &raft->config.self.id));
    HM_ASSERT(hm_id_equal(&raft->leader.id, &raft->config.self.id));
    HM_ASSERT(raft->first_of_term > 0 && raft->first_of_term <= last);
    HM_EACH(raft->peers, raft->peers_count, peer) {
        HM_ASSERT(peer->match < peer->next && peer->next <= last + 1);
        HM_ASSERT(peer->flights_count <= raft->config.inflight_max);
        HM_ASSERT(peer->round_acked <= raft->round);
    }
}

void raft_check(const struct hm_raft *raft)
{
    check_log(raft);
    check_disk(raft);
    if (raft->role == HM_RAFT_LEADER) {
        check_leader(raft);
    }
}
