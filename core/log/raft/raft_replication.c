/* Log replication: sends and receives entries and heartbeats, and advances the commit index. */
#include "core/log/raft/raft_internal.h"

#define COMMIT_REST_MS 2u /* minimum interval between commit-only messages */
/* Wait after a contradiction, in election timeouts; longer than a leader survives without a
 * quorum. */
#define SILENT_ELECTIONS 8u

/* The heartbeats during the transfer of a snapshot have the commit index 0. */
static void note_caught_up(struct hm_raft *raft, uint64_t leader_commit)
{
    if (leader_commit != 0 && leader_commit <= raft->commit && !raft->installing) {
        raft->caught_up_at = raft->now;
    }
}

hm_ms hm_raft_caught_up_at(const struct hm_raft *raft, hm_ms now)
{
    return hm_raft_is_sole_voter(raft) ? now : raft->caught_up_at;
}

/* ---- the leader's side ---- */

/* Tracks what one call of raft_replicate has sent. All its messages belong to one round, so
 * followers at the same index, which is the normal case, share one encoded append. */
struct send_state {
    bool has_round;
    bool has_append; /* the last thing sent was an append of `count` entries after `prev` */
    uint64_t prev;
    uint32_t count;
};

static void record_round(struct hm_raft *raft, struct send_state *sent)
{
    raft->round += !sent->has_round;
    sent->has_round = true;
}

static void send_append(struct hm_raft *raft, struct raft_peer *peer, uint64_t prev, uint32_t count,
                        struct send_state *sent)
{
    peer->commit_sent = raft->commit < prev + count ? raft->commit : prev + count;
    peer->heartbeat_due = false;
    if (sent->has_append && sent->prev == prev && sent->count == count) {
        hm_outbox_send_again(&raft->outbox, &peer->peer);
        return;
    }
    record_round(raft, sent);
    sent->has_append = true;
    sent->prev = prev;
    sent->count = count;
    struct hm_append append = {.log = raft->config.log,
                               .generation = raft->generation,
                               .term = raft->term,
                               .prev_index = prev,
                               .prev_term = raft_log_term_at(&raft->log, prev),
                               .commit = raft->commit,
                               .round = raft->round};
    if (count) {
        append.entries = (struct hm_entry *)raft_log_at(&raft->log, prev + 1);
        append.entries_count = count;
    }
    hm_outbox_send(&raft->outbox, &peer->peer,
                   &(struct hm_message){.kind = HM_MSG_append, .append = append});
}

/* Sends a heartbeat with prev_index 0, which matches every log. */
static void send_bare_heartbeat(struct hm_raft *raft, struct raft_peer *peer,
                                struct send_state *sent)
{
    record_round(raft, sent);
    struct hm_message message =
        HM_MSG(append, .log = raft->config.log, .generation = raft->generation, .term = raft->term,
               .round = raft->round);
    peer->heartbeat_due = false;
    sent->has_append = false;
    hm_outbox_send(&raft->outbox, &peer->peer, &message);
}

/* The first commit is sent immediately, and further commits within COMMIT_REST_MS are coalesced.
 * A message and a reply for every commit would double the traffic. */
hm_ms raft_peer_commit_due(const struct hm_raft *raft, const struct raft_peer *peer)
{
    uint64_t known = raft->commit < peer->next - 1 ? raft->commit : peer->next - 1;
    return peer->state == RAFT_REPLICATE && peer->commit_sent < known
               ? peer->commit_sent_at + COMMIT_REST_MS
               : HM_NEVER;
}

static void replicate_to(struct hm_raft *raft, struct raft_peer *peer, struct send_state *sent)
{
    uint64_t last = raft_log_last(&raft->log);
    if (peer->next <= raft->log.base_index && peer->state != RAFT_SNAPSHOT) {
        peer->state = RAFT_SNAPSHOT;
        peer->chunk_at = HM_NEVER;
    }
    if (peer->state == RAFT_SNAPSHOT) {
        if (peer->heartbeat_due) {
            send_bare_heartbeat(raft, peer, sent);
        }
        if (peer->chunk_at == HM_NEVER) {
            sent->has_append = false; /* the next effect is not a shareable append */
            if (raft_peer_has_snapshot(raft, peer)) {
                record_round(raft, sent);
                raft_peer_send_snapshot(raft, peer);
            }
        }
        return;
    }
    while (peer->state == RAFT_REPLICATE && peer->next <= last &&
           peer->flights_count < raft->config.inflight_max) {
        uint32_t count = raft_log_batch(&raft->log, peer->next, raft->config.batch_entries_max,
                                        raft->config.batch_bytes_max);
        send_append(raft, peer, peer->next - 1, count, sent);
        peer->next += count;
        peer->flights[(peer->flights_first + peer->flights_count++) % raft->config.inflight_max] =
            peer->next - 1;
    }
    bool sends_commit = raft_peer_commit_due(raft, peer) <= raft->now;
    if (sends_commit || peer->heartbeat_due) {
        send_append(raft, peer, peer->next - 1, 0, sent);
    }
    if (sends_commit) {
        peer->commit_sent_at = raft->now;
    }
}

void raft_replicate(struct hm_raft *raft)
{
    if (raft->role != HM_RAFT_LEADER) {
        return;
    }
    struct send_state sent = {0};
    for (size_t i = 0; i < raft->peers_count; i++) {
        replicate_to(raft, &raft->peers[i], &sent);
    }
    const struct raft_peer *to = raft_peer_find(raft, &raft->transfer_to);
    if (to && !raft->transfer_sent && to->match == raft_log_last(&raft->log)) {
        raft_hand_over(raft, to);
        raft->transfer_sent = true;
    }
}

void raft_peer_reprobe(const struct hm_raft *raft, struct raft_peer *peer, uint64_t next)
{
    peer->state = RAFT_PROBE;
    peer->next = next > peer->match ? next : peer->match + 1;
    peer->probe_round = raft->round + 1;
    peer->flights_count = 0;
    peer->heartbeat_due = true;
    raft_snapshot_drop(peer->snapshot);
    peer->snapshot = NULL;
}

/* Only entries of the leader's current term are committed by counting replicas; earlier entries
 * are committed indirectly (paper, 5.4.2 and figure 8). Only durable entries count, also on the
 * leader. */
void raft_count_commit(struct hm_raft *raft)
{
    if (raft->role != HM_RAFT_LEADER) {
        return;
    }
    uint64_t durable[HM_RAFT_VOTERS_MAX];
    for (uint32_t i = 0; i < raft->voters_count; i++) {
        const struct raft_peer *peer = raft_peer_find(raft, &raft->voters[i].id);
        durable[i] = peer ? peer->match : raft->durable_index;
    }
    uint64_t index = raft_voters_quorum(raft->voters, raft->voters_count, durable);
    if (index > raft->commit && raft_log_term_at(&raft->log, index) == raft->term) {
        raft_commit_to(raft, index);
    }
    raft_note_commit(raft, raft->commit);
    note_caught_up(raft, raft->commit);
    raft_reads_confirm(raft);
}

static void handle_accepted(struct hm_raft *raft, struct raft_peer *peer,
                            const struct hm_append_reply *reply)
{
    if (reply->match > peer->match) {
        peer->match = reply->match;
        peer->match_round = raft->round;
        peer->next = hm_max(peer->next, peer->match + 1);
    }
    while (peer->flights_count && peer->flights[peer->flights_first] <= peer->match) {
        peer->flights_first = (peer->flights_first + 1) % raft->config.inflight_max;
        peer->flights_count--;
    }
    if (peer->state == RAFT_PROBE && reply->round >= peer->probe_round) {
        peer->state = RAFT_REPLICATE;
    } else if (peer->state == RAFT_SNAPSHOT && peer->match >= raft->log.base_index) {
        raft_peer_reprobe(raft, peer, peer->match + 1);
    }
}

/* Handles a failed consistency check (paper, 5.3). The leader searches for the last common
 * entry, and each side skips the terms that the other side cannot have at that index.
 *
 *     index      1 2 3 4 5 6 7
 *     leader     1 1 1 3 3 3 3    sends prev_index 7, prev_term 3
 *     follower   1 1 1 2 2        rejects; its last entry with term <= 3 is index 5,
 *                                 so it replies with match 5, hint_term 2
 *     leader         ^            its last entry with index <= 5 and term <= 2 is index 3;
 *                                 it probes there, and the follower replaces 4 and 5
 *
 * The search takes one round trip per divergent term instead of one per entry. */
static void handle_rejected(struct hm_raft *raft, struct raft_peer *peer,
                            const struct hm_append_reply *reply)
{
    if (peer->state == RAFT_SNAPSHOT || reply->round < peer->probe_round) {
        return;
    }
    raft_check_refusal(raft, peer, reply);
    /* Each probe goes back by one entry at least. */
    uint64_t below = peer->next > 2 ? peer->next - 2 : 0;
    uint64_t prev = raft_log_hint(&raft->log, reply->match, reply->hint_term);
    if (peer->state == RAFT_PROBE && prev > below) {
        prev = below;
    }
    if (prev == raft->log.base_index &&
        (reply->match < prev || reply->hint_term < raft->log.base_term)) {
        prev = prev ? prev - 1 : 0; /* the logs diverge before the base: send a snapshot */
    }
    raft_peer_reprobe(raft, peer, prev + 1);
}

/* Sends the committed entries after `index`, if still in memory, to a follower whose disk has
 * failed. The follower's progress is not updated, so it counts toward no quorum, commit or read.
 * The follower repeats its request for each heartbeat that precedes the entries. */
static void send_committed(struct hm_raft *raft, struct raft_peer *peer, uint64_t index)
{
    bool is_in_flight = index < peer->diskless_sent && raft->now < peer->diskless_resend_at;
    if (!is_in_flight && index >= raft->log.base_index && index < raft->commit) {
        struct raft_peer copy = *peer;
        uint32_t max_entries =
            (uint32_t)hm_min(raft->commit - index, raft->config.batch_entries_max);
        uint32_t count =
            raft_log_batch(&raft->log, index + 1, max_entries, raft->config.batch_bytes_max);
        send_append(raft, &copy, index, count, &(struct send_state){.has_round = true});
        peer->diskless_sent = index + count;
        peer->diskless_resend_at = raft->now + raft->config.election_ms;
    }
}

enum hm_status raft_on_append_reply(struct hm_raft *raft, const struct hm_peer *from,
                                    const struct hm_append_reply *reply)
{
    if (reply->term > raft->term) {
        raft_step_down(raft, reply->term);
        return HM_OK;
    }
    struct raft_peer *peer = raft_peer_find(raft, &from->id);
    bool old = reply->term < raft->term;
    if (raft->role != HM_RAFT_LEADER || old || !peer) {
        return HM_OK;
    }
    if (reply->round == 0) {
        if (reply->accepted) {
            send_committed(raft, peer, reply->match);
        }
        return HM_OK;
    }
    if (reply->round > raft->round ||
        (reply->accepted && reply->match > raft_log_last(&raft->log))) {
        return HM_BAD_BYTES;
    }
    peer->last_received = raft->now;
    peer->has_answered = true;
    raft_clock_note(raft, &peer->clock, reply->clock_ms);
    peer->round_acked = hm_max(reply->round, peer->round_acked);
    if (reply->accepted) {
        handle_accepted(raft, peer, reply);
        raft_count_commit(raft);
    } else {
        handle_rejected(raft, peer, reply);
        raft_reads_confirm(raft);
    }
    return HM_OK;
}

/* ---- the follower's side ---- */

static void send_answer(struct hm_raft *raft)
{
    struct hm_append_reply reply = {.log = raft->config.log,
                                    .generation = raft->generation,
                                    .term = raft->term,
                                    .round = raft->ack_round,
                                    .clock_ms = raft_clock_read(raft, &raft->clock)};
    if (raft->refuse) {
        reply.match = raft_log_hint(&raft->log, raft->refused_index, raft->refused_term);
        reply.hint_term = raft_log_term_at(&raft->log, reply.match);
    } else {
        reply.accepted = true;
        reply.match = hm_min(raft->ack_match, raft->durable_index);
        raft->ack_sent = reply.match;
    }
    raft->answer_due = false;
    hm_outbox_send(&raft->outbox, &raft->leader,
                   &(struct hm_message){.kind = HM_MSG_append_reply, .append_reply = reply});
}

void raft_answer(struct hm_raft *raft)
{
    if (raft_hard_state_is_durable(raft)) {
        send_answer(raft);
    } else {
        raft->answer_due = true;
    }
}

void raft_answer_durable(struct hm_raft *raft)
{
    if (raft->role != HM_RAFT_FOLLOWER || hm_id_is_none(&raft->leader.id) ||
        !raft_hard_state_is_durable(raft)) {
        return;
    }
    uint64_t match = hm_min(raft->ack_match, raft->durable_index);
    if (raft->answer_due) {
        send_answer(raft);
    }
    if (match > raft->ack_sent) {
        raft->refuse = false;
        send_answer(raft);
    }
}

static bool is_valid_append(struct hm_raft *raft, const struct hm_append *append)
{
    uint64_t term = append->prev_term;
    if (append->term == 0 || append->commit > RAFT_NUMBER_MAX ||
        append->prev_index > RAFT_NUMBER_MAX || append->prev_term > append->term ||
        (append->prev_index == 0) != (append->prev_term == 0)) {
        return false;
    }
    HM_EACH(append->entries, append->entries_count, entry) {
        bool has_valid_term =
            entry->term != 0 && entry->term >= term && entry->term <= append->term;
        size_t body_bytes_max = entry->kind == HM_RAFT_NOOP ? 0 : HM_RAFT_ENTRY_BYTES_MAX;
        if (!has_valid_term || entry->kind > HM_RAFT_REQUEST || entry->body.size > body_bytes_max) {
            return false;
        }
        term = entry->term;
        struct hm_log_voters voters;
        if (entry->kind == HM_RAFT_VOTERS) {
            bool valid = raft_voters_decode(&raft->arena, entry->body, &voters);
            hm_arena_clear(&raft->arena);
            if (!valid) {
                return false;
            }
        }
    }
    return true;
}

/* Returns the first index at which the append conflicts with a committed entry, or 0. For
 * compacted entries, the only possible check is that the term does not exceed the base term. */
static uint64_t find_contradiction(const struct hm_raft *raft, const struct hm_append *append)
{
    for (uint32_t i = 0; i <= append->entries_count && append->prev_index + i <= raft->commit;
         i++) {
        uint64_t index = append->prev_index + i;
        uint64_t term = i ? append->entries[i - 1].term : append->prev_term;
        if (index < raft->log.base_index ? term > raft->log.base_term
                                         : term != raft_log_term_at(&raft->log, index)) {
            return index;
        }
    }
    return 0;
}

/* Returns true if the append must be dropped. Committed entries can conflict after a majority of
 * disks was rolled back (see raft_rollback_guard.c). The majority's history must win, so the
 * follower ignores a conflicting leader for a while. A leader that needs this node for its quorum
 * steps down during that time. If the leader survives and conflicts again, an operator must
 * intervene. */
static bool is_contradicted(struct hm_raft *raft, const struct hm_append *append)
{
    uint64_t index = find_contradiction(raft, append);
    if (index && raft->now >= raft->silent_until) {
        if (raft->silent_until) {
            hm_outbox_notify(&raft->outbox, HM_RAFT_CONTRADICTED, &raft->leader, index);
        }
        raft->silent_until = raft->now + SILENT_ELECTIONS * raft->config.election_ms;
    }
    if (append->commit < index) {
        raft_depose(raft);
    }
    return index || raft->now < raft->silent_until;
}

/* Appends the new entries. Matching entries do not truncate the log, because the message may be
 * stale (paper, figure 2). */
static enum hm_status append_entries(struct hm_raft *raft, const struct hm_append *append)
{
    for (uint32_t i = 0; i < append->entries_count; i++) {
        const struct hm_entry *entry = &append->entries[i];
        uint64_t index = append->prev_index + 1 + i;
        uint64_t term;
        if (index <= raft->log.base_index) {
            continue;
        }
        if (raft_log_term(&raft->log, index, &term)) {
            if (term == entry->term) {
                continue;
            }
            HM_ASSERT(index > raft->commit);
            raft_truncate(raft, index);
        }
        if (index != raft_log_last(&raft->log) + 1 ||
            entry->term < raft_log_term_at(&raft->log, index - 1)) {
            return HM_BAD_BYTES; /* terms never decrease along a log */
        }
        raft_log_append(&raft->log, entry);
        if (entry->kind == HM_RAFT_VOTERS) {
            raft_voters_reload(raft);
        }
    }
    return HM_OK;
}

enum hm_status raft_on_append(struct hm_raft *raft, const struct hm_peer *from,
                              const struct hm_append *append)
{
    if (!is_valid_append(raft, append)) {
        return HM_BAD_BYTES;
    }
    if (append->term < raft->term) {
        /* Send the current term to the stale leader. Do not echo the round, which the leader of
         * the current term could mistake for a confirmation of its reads. */
        struct hm_append_reply no = {
            .log = raft->config.log, .generation = raft->generation, .term = raft->term};
        hm_outbox_send(&raft->outbox, from,
                       &(struct hm_message){.kind = HM_MSG_append_reply, .append_reply = no});
        return HM_OK;
    }
    if (append->term == raft->term &&
        (raft->role == HM_RAFT_LEADER ||
         (!hm_id_is_none(&raft->leader.id) && !hm_id_equal(&raft->leader.id, &from->id)))) {
        return HM_BAD_BYTES; /* a second leader in one term */
    }
    raft_follow(raft, append->term, from);
    if (is_contradicted(raft, append)) {
        return HM_BAD_BYTES;
    }
    raft->ack_round = hm_max(append->round, raft->ack_round);
    uint64_t term;
    bool known = raft_log_term(&raft->log, append->prev_index, &term);
    raft->refuse =
        append->prev_index > raft->log.base_index && (!known || (term != append->prev_term));
    if (raft->refuse) {
        raft->refused_index = append->prev_index;
        raft->refused_term = append->prev_term;
        raft_save_hard_state(raft);
        raft_answer(raft);
        return HM_OK;
    }
    enum hm_status status = append_entries(raft, append);
    if (status != HM_OK) {
        return status;
    }
    uint64_t verified = append->prev_index + append->entries_count;
    raft->ack_match = hm_max(verified, raft->ack_match);
    uint64_t commit = hm_min(append->commit, verified);
    if (commit > raft->commit) {
        raft_commit_to(raft, commit);
    }
    raft_note_commit(raft, append->commit);
    note_caught_up(raft, append->commit);
    raft_save_hard_state(raft);
    if (append->entries_count == 0 || raft->durable_index >= verified) {
        raft_answer(raft);
    }
    return HM_OK;
}

/* A follower whose disk has failed keeps applying committed entries from memory, so that the
 * node does not serve stale state. It acknowledges nothing: it replies to each heartbeat with
 * round 0 and its commit index, which requests the next committed entries. The term and the
 * entries are persisted when the disk recovers. */
void raft_on_append_without_disk(struct hm_raft *raft, const struct hm_peer *from,
                                 const struct hm_append *append)
{
    if (raft->unwritten_bytes >= raft->config.unwritten_bytes_max || raft->installing ||
        raft->voters_count == 0 || append->term < raft->term || !is_valid_append(raft, append)) {
        return;
    }
    raft_step_down(raft, append->term);
    uint64_t last = append->prev_index + append->entries_count;
    if (append->entries_count == 0) {
        struct hm_message request =
            HM_MSG(append_reply, .log = raft->config.log, .term = raft->term, .accepted = true,
                   .match = raft->commit, .generation = raft->generation);
        hm_outbox_send(&raft->outbox, from, &request);
    } else if (append->prev_index == raft->commit && last <= append->commit &&
               append->prev_term == raft_log_term_at(&raft->log, raft->commit) &&
               append_entries(raft, append) == HM_OK) {
        raft->unwritten_bytes +=
            HM_SUM(append->entries, append->entries_count, entry, sizeof *entry + entry->body.size);
        raft_commit_to(raft, last);
    }
    note_caught_up(raft, append->commit);
}
