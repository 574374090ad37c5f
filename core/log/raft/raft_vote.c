/* Leader election: timeouts, pre-votes and votes. raft_voters.c determines which nodes may
 * campaign. */
#include "core/log/raft/raft_internal.h"

#define EXTRA_WAIT_MS           10000u /* duration of an election timeout extension */
#define EXTENSION_ELECTIONS_MAX 4u     /* maximum extension, in election timeouts */
#define DEPOSE_ELECTIONS        10u
#define HOLD_ELECTIONS          3u
#define RANDOM_TERMS_MAX        1000u
/* How far rapid elections may advance the term beyond a correct clock's seconds. */
#define TERMS_AHEAD_MAX 10u
#define CLOCK_TERM_MAX  0xf0000000u /* a later time means a wrong clock; see TERM_STEP */

void raft_default_times(struct hm_raft_config *config)
{
    if (config->election_ms == 0) {
        config->election_ms = 300;
    }
    if (config->heartbeat_ms == 0) {
        config->heartbeat_ms = 50;
    }
}

/* An unusually long gap between heartbeats means that some machine, possibly this one, is
 * overloaded, and a new leader would not help. Extend the election timeout by twice the gap for
 * EXTRA_WAIT_MS. This only delays elections and does not affect safety. */
void raft_note_gap(struct hm_raft *raft, hm_ms after)
{
    hm_ms max_extension_ms = EXTENSION_ELECTIONS_MAX * raft->config.election_ms;
    hm_ms more = after > 3 * raft->config.heartbeat_ms ? 2 * after : 0;
    more = hm_min(more, max_extension_ms);
    if (more && (more >= raft->timeout_extension || raft->now >= raft->extension_until)) {
        raft->timeout_extension = more;
        raft->extension_until = raft->now + EXTRA_WAIT_MS;
    }
}

hm_ms raft_silence_ms(const struct hm_raft *raft)
{
    return raft->config.election_ms +
           (raft->now < raft->extension_until ? raft->timeout_extension : 0);
}

static bool may_lead_at_once(const struct hm_raft *raft)
{
    return raft->role == HM_RAFT_FOLLOWER && hm_raft_is_sole_voter(raft);
}

void raft_restart_timer(struct hm_raft *raft)
{
    if (raft->failed || !raft->campaigns) {
        raft->election_at = HM_NEVER;
    } else if (may_lead_at_once(raft)) {
        raft->election_at = raft->now;
    } else {
        raft->election_at = raft->now + raft_silence_ms(raft) +
                            hm_random_below(&raft->random, raft->config.election_ms);
    }
}

static void notify_role(struct hm_raft *raft)
{
    hm_outbox_notify(&raft->outbox, HM_RAFT_ROLE_CHANGED, &raft->leader, raft->term);
}

static void forget_leader(struct hm_raft *raft)
{
    raft->leader = (struct hm_peer){0};
    raft->has_leader_contact = false;
    raft->ack_match = raft->ack_sent = raft->ack_round = 0;
    raft->answer_due = false;
    raft->silent_until = 0;
    hm_buf_fini(&raft->incoming);
    raft->incoming_index = 0;
}

static void end_leadership(struct hm_raft *raft)
{
    raft_reads_lose(raft);
    raft_peers_clear(raft);
    raft->transfer_to = (struct hm_id){{0}};
    raft->transfer_sent = false;
}

void raft_step_down(struct hm_raft *raft, uint64_t term)
{
    bool is_deposed = raft->role == HM_RAFT_LEADER && term > raft->term;
    if (term > raft->term) {
        raft->term = term;
        raft->vote = (struct hm_id){{0}};
        raft->hard_dirty = true;
        raft->vote_due = false;
    }
    enum hm_raft_role role = raft->role;
    bool reported = role == HM_RAFT_FOLLOWER && hm_id_is_none(&raft->leader.id);
    if (role == HM_RAFT_LEADER) {
        end_leadership(raft);
    }
    raft->role = HM_RAFT_FOLLOWER;
    raft->requested = false;
    forget_leader(raft);
    if (role != HM_RAFT_FOLLOWER || raft->election_at == HM_NEVER) {
        raft_restart_timer(raft);
    }
    if (is_deposed) { /* avoid disrupting the real leader with a higher term */
        hm_raft_defer_sole_voter(raft, raft->now);
    }
    if (!reported) {
        notify_role(raft);
    }
}

void raft_follow(struct hm_raft *raft, uint64_t term, const struct hm_peer *leader)
{
    if (term > raft->term || raft->role != HM_RAFT_FOLLOWER || hm_id_is_none(&raft->leader.id)) {
        raft_step_down(raft, term);
        raft->leader = *leader;
        notify_role(raft);
    } else if (raft->has_leader_contact) {
        raft_note_gap(raft, raft->now - raft->leader_contact_at);
    }
    raft->has_leader_contact = true;
    raft->leader_contact_at = raft->now;
    raft_restart_timer(raft);
}

/* A node that is in contact with a leader ignores vote requests, so that a removed or
 * partitioned node cannot depose the leader (dissertation, 4.2.3). */
bool raft_lease_holds(const struct hm_raft *raft)
{
    if (raft->role == HM_RAFT_LEADER) {
        return raft->now < raft_quorum_contact_time(raft, raft->now) + raft->config.election_ms;
    }
    return raft->has_leader_contact &&
           raft->now < raft->leader_contact_at + raft->config.election_ms;
}

/* ---- candidate ---- */

static void request_votes(struct hm_raft *raft, bool prevote)
{
    uint64_t last = raft->durable_index;
    struct hm_message message =
        HM_MSG(vote_request, .log = raft->config.log, .generation = raft->generation,
               .term = raft->term + prevote, .last_index = last,
               .last_term = raft_log_term_at(&raft->log, last), .prevote = prevote,
               .transfer = raft->by_transfer);
    for (uint32_t i = 0; i < raft->voters_count; i++) {
        const struct hm_voter *voter = &raft->voters[i];
        if (hm_id_equal(&voter->id, &raft->config.self.id)) {
            raft->granted[prevote] |= UINT64_C(1) << i;
        } else if (voter->voting) {
            struct hm_peer to = {.id = voter->id, .addr = voter->addr};
            hm_outbox_send(&raft->outbox, &to, &message);
        }
    }
}

/* Votes carry the voters' wall clocks, so the new leader can timestamp entries immediately. */
static void record_clocks(const struct hm_raft *raft)
{
    for (uint32_t i = 0; i < raft->voters_count; i++) {
        struct raft_peer *peer = raft_peer_find(raft, &raft->voters[i].id);
        if (peer && raft->granted[0] >> i & 1) {
            peer->clock = raft->clocks[i];
        }
    }
}

static void become_leader(struct hm_raft *raft)
{
    raft->role = HM_RAFT_LEADER;
    raft->leader = raft->config.self;
    raft->round = 0;
    raft->heartbeat_at = raft->now + raft->config.heartbeat_ms;
    raft->queued_bytes = 0;
    raft_peers_sync(raft);
    raft->quorum_contact_at = raft->now;
    /* The first replies take as long as the votes did, which matters on high-latency links. */
    raft_note_gap(raft, raft->now - raft->campaigned_at);
    record_clocks(raft);
    raft->first_of_term = raft_append(raft, HM_RAFT_NOOP, (struct hm_bytes){0});
    notify_role(raft);
}

/* Shortly after a restart, a candidate waits for pre-votes from all voters. The most up-to-date
 * log then wins among nodes that start together, even if most of their disks were rolled back. */
static bool awaits_prevotes(const struct hm_raft *raft)
{
    return raft->config.tolerates_disk_rollback && !raft->current &&
           raft->now < raft->prevote_wait_until &&
           HM_FIND(raft->voters, raft->voters_count, voter,
                   voter->voting && !(raft->granted[1] >> (voter - raft->voters) & 1));
}

/* Rolled-back voters have forgotten terms and could reuse an index and term for a different
 * entry, which followers cannot detect. A campaign after a restart therefore uses the Unix time
 * in seconds as its term, so the more recent history wins every election. A sole voter is
 * exempt: its disk may predate the addition of other voters, whose leader it would depose. If a
 * clock is or was wrong, a random increment makes the terms differ. */
static uint64_t next_term(struct hm_raft *raft)
{
    uint64_t seconds = raft_clock_read(raft, &raft->clock) / 1000;
    if (!raft->config.tolerates_disk_rollback || raft->current || hm_raft_is_sole_voter(raft)) {
        return raft->term + 1;
    }
    if (seconds < CLOCK_TERM_MAX && raft->term < seconds + TERMS_AHEAD_MAX) {
        return hm_max(raft->term + 1, seconds);
    }
    return hm_min(raft->term + 1 + hm_random_below(&raft->random, RANDOM_TERMS_MAX),
                  RAFT_NUMBER_MAX);
}

static void count_votes(struct hm_raft *raft)
{
    if (raft->requested && raft_voters_won(raft->voters, raft->voters_count, raft->granted[0])) {
        become_leader(raft);
    } else if (raft->role == HM_RAFT_PRECANDIDATE && !awaits_prevotes(raft) &&
               raft_voters_won(raft->voters, raft->voters_count, raft->granted[1])) {
        raft_campaign(raft, false);
    }
}

void raft_campaign(struct hm_raft *raft, bool prevote)
{
    uint64_t term;
    if (!raft->campaigns || raft->failed || hm_raft_abstains(raft) ||
        raft->term >= RAFT_NUMBER_MAX || !raft_log_term(&raft->log, raft->durable_index, &term)) {
        raft_restart_timer(raft);
        return;
    }
    bool reported = raft->role != HM_RAFT_FOLLOWER;
    raft->role = prevote ? HM_RAFT_PRECANDIDATE : HM_RAFT_CANDIDATE;
    forget_leader(raft);
    raft->granted[1] = 0;
    raft_restart_timer(raft);
    if (prevote) {
        request_votes(raft, true);
        if (!reported) {
            notify_role(raft);
        }
        count_votes(raft);
        return;
    }
    raft->term = next_term(raft);
    raft->vote = raft->config.self.id;
    raft->vote_due = false;
    raft->requested = false;
    raft->granted[0] = 0;
    raft->hard_dirty = true;
    raft_save_hard_state(raft);
    raft->election_at = raft->now + raft->config.heartbeat_ms;
    raft->campaigned_at = raft->now;
    notify_role(raft);
    raft_campaign_durable(raft);
}

/* Requests votes once the candidate's own vote is durable. Otherwise a crash could make it
 * campaign twice in one term. */
void raft_campaign_durable(struct hm_raft *raft)
{
    if (raft->role == HM_RAFT_CANDIDATE && !raft->requested && (raft_hard_state_is_durable(raft))) {
        raft->requested = true;
        raft_restart_timer(raft);
        request_votes(raft, false);
        count_votes(raft);
    }
}

/* Handles an election timeout. No election starts while the term or vote is being written,
 * because with a disk slower than the timeout no election would ever finish. Meanwhile a
 * candidate repeats its pre-vote to reset the other voters' timers, for at most HOLD_ELECTIONS
 * in case its disk hangs. */
void raft_election_due(struct hm_raft *raft)
{
    if (raft_hard_state_is_durable(raft) || may_lead_at_once(raft)) {
        raft->by_transfer = false;
        raft_campaign(raft, true);
        return;
    }
    raft->election_at = raft->now + raft->config.heartbeat_ms;
    if (raft->role == HM_RAFT_CANDIDATE &&
        raft->now < raft->campaigned_at + HOLD_ELECTIONS * raft->config.election_ms) {
        request_votes(raft, true);
    }
}

enum hm_status raft_on_vote_reply(struct hm_raft *raft, const struct hm_peer *from,
                                  const struct hm_vote_reply *reply)
{
    bool granted_ahead = reply->prevote && reply->granted;
    if (reply->term > raft->term && !granted_ahead) {
        raft_step_down(raft, reply->term);
        return HM_OK;
    }
    bool fits = reply->term == raft->term + reply->prevote &&
                (reply->prevote ? raft->role == HM_RAFT_PRECANDIDATE
                                : raft->requested && raft->role != HM_RAFT_LEADER);
    uint32_t voter = raft_voters_find(raft->voters, raft->voters_count, &from->id);
    if (reply->granted && fits && voter < raft->voters_count) {
        raft->granted[reply->prevote] |= UINT64_C(1) << voter;
        raft->clocks[voter] = (struct raft_clock){0};
        raft_clock_note(raft, &raft->clocks[voter], reply->clock_ms);
        count_votes(raft);
    }
    return HM_OK;
}

/* ---- voter ---- */

static void answer_candidate(struct hm_raft *raft, const struct hm_peer *to, uint64_t term,
                             bool prevote, bool granted)
{
    struct hm_message message = HM_MSG(
        vote_reply, .log = raft->config.log, .generation = raft->generation, .term = term,
        .prevote = prevote, .granted = granted, .clock_ms = raft_clock_read(raft, &raft->clock));
    hm_outbox_send(&raft->outbox, to, &message);
}

/* The election restriction (paper, 5.4.1). */
static bool is_up_to_date(const struct hm_raft *raft, const struct hm_vote_request *request)
{
    uint64_t last = raft_log_last(&raft->log);
    uint64_t term = raft_log_term_at(&raft->log, last);
    return request->last_term > term || (request->last_term == term && request->last_index >= last);
}

void raft_vote_durable(struct hm_raft *raft)
{
    if (raft->vote_due && raft_hard_state_is_durable(raft)) {
        raft->vote_due = false;
        raft_restart_timer(raft);
        answer_candidate(raft, &raft->vote_to, raft->term, false, true);
    }
}

static void decide_vote(struct hm_raft *raft, const struct hm_peer *from,
                        const struct hm_vote_request *request)
{
    bool free = hm_id_is_none(&raft->vote);
    bool grants = request->term == raft->term && raft->role == HM_RAFT_FOLLOWER &&
                  (free || hm_id_equal(&raft->vote, &from->id)) && is_up_to_date(raft, request);
    if (!grants) {
        answer_candidate(raft, from, raft->term, false, false);
        return;
    }
    if (!hm_id_equal(&raft->vote, &from->id)) {
        raft->vote = from->id;
        raft->hard_dirty = true;
    }
    raft_save_hard_state(raft);
    raft->vote_due = true;
    raft->vote_to = *from;
    raft_vote_durable(raft);
}

/* Learners also grant votes. A candidate asks a learner only if the learner was promoted by an
 * entry that it has not received yet. Without its vote, that configuration might never elect a
 * leader. */
enum hm_status raft_on_vote_request(struct hm_raft *raft, const struct hm_peer *from,
                                    const struct hm_vote_request *request)
{
    if (request->term == 0 || request->last_index > RAFT_NUMBER_MAX ||
        request->last_term > request->term) {
        return HM_BAD_BYTES;
    }
    if (!request->transfer && raft_lease_holds(raft)) {
        return HM_OK;
    }
    bool is_needed = raft->all_present && raft->now >= raft->votes_at;
    if ((hm_raft_abstains(raft) && !is_needed) ||
        (!request->transfer && raft->now < raft->votes_at)) {
        answer_candidate(raft, from, raft->term, request->prevote, false);
        return HM_OK;
    }
    if (request->prevote) {
        bool granted = request->term > raft->term && is_up_to_date(raft, request) &&
                       raft_hard_state_is_durable(raft);
        if (granted) {
            raft_restart_timer(raft);
        }
        answer_candidate(raft, from, granted ? request->term : raft->term, true, granted);
        return HM_OK;
    }
    if (request->term > raft->term) {
        raft_step_down(raft, request->term);
    }
    decide_vote(raft, from, request);
    return HM_OK;
}

/* ---- leadership transfer ---- */

const struct raft_peer *raft_peer_best(const struct hm_raft *raft)
{
    const struct raft_peer *best = NULL;
    HM_EACH(raft->peers, raft->peers_count, peer) {
        bool later =
            best && (peer->match > best->match ||
                     (peer->match == best->match && peer->last_received > best->last_received));
        if (peer->voting && (!best || later)) {
            best = peer;
        }
    }
    return best;
}

void raft_hand_over(struct hm_raft *raft, const struct raft_peer *to)
{
    if (to) {
        struct hm_message message = HM_MSG(timeout_now, .log = raft->config.log,
                                           .generation = raft->generation, .term = raft->term);
        hm_outbox_send(&raft->outbox, &to->peer, &message);
    }
}

enum hm_status raft_on_timeout_now(struct hm_raft *raft, const struct hm_peer *from,
                                   const struct hm_timeout_now *message)
{
    if (message->term == raft->term && raft->role == HM_RAFT_FOLLOWER &&
        hm_id_equal(&raft->leader.id, &from->id)) {
        raft->by_transfer = true;
        raft_campaign(raft, false);
    }
    return HM_OK;
}

/* A leader that conflicts with a committed entry was elected with an invalid vote, from a
 * rolled-back disk or a forged sender. Campaigning forces the leader to step down. This is
 * rate-limited: if a majority accepts the leader's entry anyway, that entry is committed and
 * this node has diverged. */
void raft_depose(struct hm_raft *raft)
{
    if (raft->now >= raft->depose_at) {
        raft->depose_at = raft->now + DEPOSE_ELECTIONS * raft->config.election_ms;
        raft->by_transfer = true;
        raft_campaign(raft, false);
    }
}

enum hm_status hm_raft_transfer(struct hm_raft *raft, hm_ms now, const struct hm_id *to)
{
    raft->now = hm_max(now, raft->now);
    if (raft->role != HM_RAFT_LEADER) {
        return HM_NOT_LEADER;
    }
    if (!hm_id_is_none(&raft->transfer_to)) {
        return HM_BUSY;
    }
    const struct raft_peer *peer = to ? raft_peer_find(raft, to) : raft_peer_best(raft);
    if (!peer || !peer->voting) {
        return HM_NOT_FOUND;
    }
    raft->transfer_to = peer->peer.id;
    raft->transfer_until = raft->now + raft->config.election_ms;
    raft->transfer_sent = false;
    return HM_OK;
}
