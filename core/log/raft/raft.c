#include "core/log/raft/raft.h"

#include "core/log/raft/raft_internal.h"

/* A term this far above the current term is rejected as forged, because a single message with
 * the maximum term would disable the log. Real elections would need over 100 years to get this
 * far. */
#define TERM_STEP (UINT64_C(1) << 32)

static uint32_t clamp_value(uint32_t value, uint32_t preset, uint32_t max_value)
{
    if (value == 0) {
        value = preset;
    }
    return hm_min(value, max_value);
}

struct hm_raft *hm_raft_new(const struct hm_raft_config *config, hm_ms now)
{
    struct hm_raft *raft = hm_alloc(1, sizeof *raft);
    raft->config = *config;
    raft_default_times(&raft->config);
    raft->config.batch_entries_max = clamp_value(config->batch_entries_max, 1024, 4096);
    raft->config.batch_bytes_max = clamp_value(config->batch_bytes_max, 1u << 20, 4u << 20);
    raft->config.inflight_max = clamp_value(config->inflight_max, 64, 1024);
    raft->config.queue_bytes_max = config->queue_bytes_max ? config->queue_bytes_max : 16u << 20;
    hm_random_init(&raft->random, config->seed);
    raft->now = now;
    raft->unsaved = 1;
    raft->election_at = HM_NEVER;
    raft->current = true;
    return raft;
}

void hm_raft_free(struct hm_raft *raft)
{
    if (!raft) {
        return;
    }
    raft_peers_clear(raft);
    raft_snapshot_drop(raft->pinned_snapshot);
    raft_snapshot_drop(raft->snapshot);
    raft_snapshot_drop(raft->served);
    raft_log_fini(&raft->log);
    hm_outbox_fini(&raft->outbox);
    hm_arena_fini(&raft->arena);
    hm_buf_fini(&raft->incoming);
    hm_free(raft->peers);
    hm_free(raft->writes);
    hm_free(raft->reads);
    hm_free(raft);
}

static void bootstrap_log(struct hm_raft *raft, const struct hm_voter *voters, uint32_t count)
{
    struct hm_message message =
        HM_MSG(log_voters, .voters = (struct hm_voter *)voters, .voters_count = count);
    HM_LOCAL(hm_buf, body);
    hm_message_encode(&body, &message);
    raft->term = 1;
    raft->hard_dirty = true;
    raft_save_hard_state(raft);
    raft_append(raft, HM_RAFT_VOTERS, hm_buf_view(&body));
    raft_voters_reload(raft);
    raft_restart_timer(raft);
    hm_raft_tick(raft, raft->now);
}

/* Term 1 has no elections, so a bootstrap interrupted by a power failure can be repeated.
 * Promises made in an older generation are not binding. */
bool hm_raft_may_bootstrap(const struct hm_raft *raft, uint64_t generation)
{
    bool promised = raft->term > 1 && generation >> 32 <= raft->generation >> 32;
    return !promised && !raft->installing && !raft_log_last(&raft->log) && !raft->voters_count;
}

enum hm_status hm_raft_bootstrap(struct hm_raft *raft, hm_ms now)
{
    struct hm_voter self = {
        .id = raft->config.self.id, .addr = raft->config.self.addr, .voting = true};
    raft->now = hm_max(now, raft->now);
    if (!hm_raft_may_bootstrap(raft, raft->generation)) {
        return HM_EXISTS;
    }
    raft->vote = self.id;
    bootstrap_log(raft, &self, 1);
    return HM_OK;
}

/* Term 1 has no leader, because every campaign is for a later term. All initial voters therefore
 * have the same entry, which is committed like any entry from an earlier term. */
enum hm_status hm_raft_bootstrap_with(struct hm_raft *raft, hm_ms now, uint64_t generation,
                                      const struct hm_voter *voters, size_t count)
{
    raft->now = hm_max(now, raft->now);
    if (!hm_raft_may_bootstrap(raft, generation)) {
        return HM_EXISTS;
    }
    if (count > HM_RAFT_VOTERS_MAX || !raft_voters_valid(voters, (uint32_t)count) ||
        raft_voters_find(voters, (uint32_t)count, &raft->config.self.id) == count) {
        return HM_BAD_ARGUMENT;
    }
    raft_step_down(raft, raft->term + 1); /* a new term: no leader and no vote */
    raft->generation = generation;
    bootstrap_log(raft, voters, (uint32_t)count);
    if (count > 1 && hm_id_equal(&voters[0].id, &raft->config.self.id)) {
        /* There is no leader yet, so campaign as soon as the others have bootstrapped too. */
        raft->election_at = raft->now + raft->config.heartbeat_ms;
    }
    return HM_OK;
}

/* ---- commit and apply ---- */

void raft_voters_applied(struct hm_raft *raft, uint64_t index)
{
    hm_outbox_notify(&raft->outbox, HM_RAFT_VOTERS_CHANGED, NULL, index);
    bool is_in = hm_raft_voter(raft, &raft->config.self.id) != NULL;
    if (index < raft->voters_index) {
        return;
    }
    if (raft->campaigns && !raft_is_voter(raft)) {
        raft->campaigns = false;
        raft->election_at = HM_NEVER;
    }
    if (is_in || !raft->was_member) {
        return;
    }
    raft->was_member = false;
    if (raft->role == HM_RAFT_LEADER) {
        raft_replicate(raft);
        raft_hand_over(raft, raft_peer_best(raft));
        raft_step_down(raft, raft->term);
    }
    raft->removed_index = index;
    raft_notify_removed(raft);
}

/* The commit index must be durable first. Otherwise a restarted node would consider its removal
 * uncommitted and campaign again. */
void raft_notify_removed(struct hm_raft *raft)
{
    uint64_t index = raft->removed_index;
    if (index == 0 || raft->failed || raft->durable_index < index) {
        return;
    }
    if (raft->commit_saved < index) {
        raft_save_commit(raft);
    }
    if (raft->commit_number <= raft->durable_number) {
        raft->removed_index = 0;
        hm_outbox_notify(&raft->outbox, HM_RAFT_REMOVED, NULL, index);
    }
}

bool hm_raft_has_unapplied(const struct hm_raft *raft)
{
    return !raft->installing && raft->applied < raft->commit;
}

static void apply_entry(struct hm_raft *raft)
{
    const struct hm_entry *entry = raft_log_at(&raft->log, ++raft->applied);
    size_t bytes = entry->body.size;
    struct hm_effect effect = {
        .kind = HM_EFFECT_APPLY, .number = raft->applied, .message = entry->body};
    hm_outbox_push(&raft->outbox, &effect, NULL);
    raft->queued_bytes -= hm_min(bytes, raft->queued_bytes);
    if (entry->kind == HM_RAFT_VOTERS) {
        raft_voters_applied(raft, raft->applied);
    }
    raft_snapshot_count(raft, bytes);
}

/* Applies committed entries until at most `left` of them wait. */
static void apply_all_but(struct hm_raft *raft, uint64_t left)
{
    while (hm_raft_has_unapplied(raft) && raft->commit - raft->applied > left) {
        apply_entry(raft);
    }
}

void hm_raft_apply_next(struct hm_raft *raft)
{
    HM_ASSERT(hm_raft_has_unapplied(raft));
    apply_entry(raft);
    raft_reads_confirm(raft);
}

void raft_apply(struct hm_raft *raft)
{
    apply_all_but(raft, raft->config.unapplied_entries_max);
}

void raft_commit_to(struct hm_raft *raft, uint64_t index)
{
    raft->commit = index;
    raft_apply(raft);
}

void raft_commit_restored(struct hm_raft *raft)
{
    uint64_t last = raft_log_last(&raft->log);
    uint64_t index = hm_min(raft->commit_restored, last);
    raft->commit_saved = index;
    raft->commit_restored = 0;
    if (index > raft->commit) {
        raft->commit = index;
        apply_all_but(raft, 0);
    }
}

/* ---- generations ---- */

uint64_t hm_raft_generation_of(const struct hm_message *message)
{
    switch ((int)message->kind) {
#define GENERATION_OF(name) \
    case HM_MSG_##name:     \
        return message->name.generation;
        GENERATION_OF(vote_request)
        GENERATION_OF(vote_reply)
        GENERATION_OF(append)
        GENERATION_OF(append_reply)
        GENERATION_OF(snapshot_chunk)
        GENERATION_OF(snapshot_reply)
        GENERATION_OF(timeout_now)
        GENERATION_OF(forgotten)
#undef GENERATION_OF
    default:
        return 0;
    }
}

/* Returns true if the message belongs to this node's generation. A node without a log or a
 * generation adopts the sender's, even if it has received vote requests from an older
 * generation. */
static bool is_of_generation(struct hm_raft *raft, const struct hm_peer *from,
                             const struct hm_message *message)
{
    uint64_t theirs = hm_raft_generation_of(message);
    if (raft->voters_count == 0 && raft_log_last(&raft->log) == 0 && !raft->installing &&
        raft->generation == 0 && theirs) {
        raft->generation = theirs;
        raft->hard_dirty = true;
    }
    if (theirs == raft->generation) {
        return true;
    }
    hm_outbox_notify(&raft->outbox, HM_RAFT_OTHER_GENERATION, from, theirs);
    return false;
}

enum hm_status hm_raft_recover(struct hm_raft *raft, hm_ms now, uint64_t generation,
                               const struct hm_buf *bodies, size_t count)
{
    raft->now = hm_max(now, raft->now);
    if (raft->failed) {
        return HM_IO;
    }
    if (generation >> 32 <= raft->generation >> 32) {
        return HM_STALE;
    }
    if (raft->voters_count == 0 || raft->installing || raft->term + 2 >= RAFT_NUMBER_MAX) {
        return HM_NOT_READY;
    }
    if (HM_FIND(bodies, count, body, body->size > HM_RAFT_ENTRY_BYTES_MAX)) {
        return HM_TOO_LARGE;
    }
    struct hm_voter self = {
        .id = raft->config.self.id, .addr = raft->config.self.addr, .voting = true};
    HM_LOCAL(hm_buf, voters);
    hm_message_encode(&voters, &HM_MSG(log_voters, .voters = &self, .voters_count = 1));
    raft_step_down(raft, raft->term + 1);
    raft->generation = generation;
    raft->has_lost_state = false; /* this node's log is now authoritative */
    raft->vote = self.id;
    raft->hard_dirty = true;
    raft_save_hard_state(raft);
    raft_append(raft, HM_RAFT_VOTERS, hm_buf_view(&voters));
    HM_EACH(bodies, count, body) {
        raft_append(raft, HM_RAFT_REQUEST, hm_buf_view(body));
    }
    raft_voters_reload(raft);
    raft_restart_timer(raft);
    hm_raft_tick(raft, raft->now);
    return HM_OK;
}

uint64_t hm_raft_generation(const struct hm_raft *raft)
{
    return raft->generation;
}

/* ---- input, time, output ---- */

/* Checks the log id and the term, with which all Raft messages begin. A node without a log accepts
 * any term. */
static bool is_acceptable(const struct hm_raft *raft, const struct hm_message *message)
{
    bool has_log = raft->voters_count || raft_log_last(&raft->log);
    uint64_t max_term = has_log ? raft->term + TERM_STEP : RAFT_NUMBER_MAX;
    return message->append.log == raft->config.log &&
           message->append.term <= hm_min(max_term, RAFT_NUMBER_MAX);
}

static enum hm_status dispatch_message(struct hm_raft *raft, const struct hm_peer *from,
                                       const struct hm_message *message)
{
    if (!is_acceptable(raft, message)) {
        return HM_BAD_BYTES;
    }
    switch ((int)message->kind) {
    case HM_MSG_vote_request:
        return raft_on_vote_request(raft, from, &message->vote_request);
    case HM_MSG_vote_reply:
        return raft_on_vote_reply(raft, from, &message->vote_reply);
    case HM_MSG_append:
        return raft_on_append(raft, from, &message->append);
    case HM_MSG_append_reply:
        return raft_on_append_reply(raft, from, &message->append_reply);
    case HM_MSG_snapshot_chunk:
        return raft_on_snapshot_chunk(raft, from, &message->snapshot_chunk);
    case HM_MSG_snapshot_reply:
        return raft_on_snapshot_reply(raft, from, &message->snapshot_reply);
    case HM_MSG_timeout_now:
        return raft_on_timeout_now(raft, from, &message->timeout_now);
    case HM_MSG_forgotten:
        return raft_on_forgotten(raft, from, &message->forgotten);
    }
    return HM_BAD_BYTES;
}

enum hm_status hm_raft_input(struct hm_raft *raft, hm_ms now, const struct hm_peer *from,
                             const struct hm_message *message)
{
    raft->now = hm_max(now, raft->now);
    if (hm_id_is_none(&from->id) || hm_id_equal(&from->id, &raft->config.self.id)) {
        return HM_BAD_BYTES;
    }
    if (raft->failed) {
        if (message->kind == HM_MSG_append && message->append.generation == raft->generation &&
            is_acceptable(raft, message)) {
            raft_on_append_without_disk(raft, from, &message->append);
            raft_check(raft);
        }
        return HM_IO;
    }
    enum hm_status status =
        is_of_generation(raft, from, message) ? dispatch_message(raft, from, message) : HM_OK;
    raft_save_hard_state(raft);
    raft_check(raft);
    return status;
}

static void tick_leader(struct hm_raft *raft)
{
    if (!hm_id_is_none(&raft->transfer_to) && raft->now >= raft->transfer_until) {
        raft->transfer_to = (struct hm_id){{0}};
        raft->transfer_sent = false;
    }
    if (raft->now < raft->heartbeat_at) {
        return;
    }
    hm_ms contact_at = raft_quorum_contact_time(raft, raft->now);
    if (contact_at + raft_silence_ms(raft) <= raft->now) {
        raft_step_down(raft, raft->term); /* quorum check (dissertation, 6.2) */
        return;
    }
    raft_note_gap(raft, contact_at - raft->quorum_contact_at);
    raft->quorum_contact_at = contact_at;
    raft->heartbeat_at = raft->now + raft->config.heartbeat_ms;
    raft->snapshot_requested = false;
    raft_peers_sync(raft);
    HM_EACH(raft->peers, raft->peers_count, peer) {
        peer->heartbeat_due = true;
        if (peer->chunk_at != HM_NEVER && raft->now >= peer->chunk_at + raft->config.election_ms) {
            peer->chunk_at = HM_NEVER; /* the chunk or its answer was lost: send it again */
        }
    }
}

void hm_raft_tick(struct hm_raft *raft, hm_ms now)
{
    raft->now = hm_max(now, raft->now);
    raft_served_forget(raft);
    if (raft->role == HM_RAFT_LEADER) {
        tick_leader(raft);
    } else if (raft->now >= raft->election_at) {
        raft_election_due(raft);
    }
    raft_save_hard_state(raft);
    raft_check(raft);
}

hm_ms hm_raft_deadline(const struct hm_raft *raft)
{
    if (raft->role != HM_RAFT_LEADER) {
        return raft->election_at;
    }
    hm_ms due = raft->peers_count ? raft->heartbeat_at : HM_NEVER;
    for (size_t i = 0; i < raft->peers_count; i++) {
        hm_ms commit = raft_peer_commit_due(raft, &raft->peers[i]);
        due = hm_min(commit, due);
    }
    return due;
}

bool hm_raft_output(struct hm_raft *raft, struct hm_effect *out)
{
    if (raft->commit_restored) {
        raft_commit_restored(raft);
    }
    if (hm_outbox_is_empty(&raft->outbox)) {
        raft_snapshot_unpin(raft);
        raft_replicate(raft); /* send first, so that all disks write in parallel */
        raft_save_log(raft);
    }
    return hm_outbox_pop(&raft->outbox, out);
}

enum hm_status hm_raft_propose(struct hm_raft *raft, hm_ms now, struct hm_bytes body,
                               uint64_t *index, uint64_t *term)
{
    raft->now = hm_max(now, raft->now);
    if (raft->role != HM_RAFT_LEADER) {
        return HM_NOT_LEADER;
    }
    if (body.size > HM_RAFT_ENTRY_BYTES_MAX) {
        return HM_TOO_LARGE;
    }
    if (!hm_id_is_none(&raft->transfer_to)) {
        return HM_BUSY;
    }
    if (body.size > raft->config.queue_bytes_max - raft->queued_bytes) {
        return HM_FULL;
    }
    raft->queued_bytes += body.size;
    *index = raft_append(raft, HM_RAFT_REQUEST, body);
    *term = raft->term;
    return HM_OK;
}

void hm_raft_peer_reset(struct hm_raft *raft, hm_ms now, const struct hm_id *peer)
{
    raft->now = hm_max(now, raft->now);
    if (raft->role == HM_RAFT_FOLLOWER && hm_id_equal(&raft->leader.id, peer) &&
        raft->election_at != HM_NEVER) {
        raft->has_leader_contact = false;
        raft->election_at =
            raft->now + 1 + hm_random_below(&raft->random, raft->config.heartbeat_ms);
    }
}

/* ---- queries ---- */

enum hm_raft_role hm_raft_role(const struct hm_raft *raft)
{
    return raft->role;
}

struct hm_id hm_raft_leader(const struct hm_raft *raft)
{
    return raft->leader.id;
}

uint64_t hm_raft_term(const struct hm_raft *raft)
{
    return raft->term;
}

uint64_t hm_raft_commit(const struct hm_raft *raft)
{
    return raft->commit;
}

uint64_t hm_raft_last_index(const struct hm_raft *raft)
{
    return raft_log_last(&raft->log);
}

uint64_t hm_raft_snapshot_index(const struct hm_raft *raft)
{
    return raft->snapshot ? raft->snapshot->last_index : 0;
}

bool hm_raft_is_caught_up(const struct hm_raft *raft, const struct hm_id *learner)
{
    const struct raft_peer *peer = raft_peer_find(raft, learner);
    return peer && peer->state == RAFT_REPLICATE && peer->match > 0 &&
           raft->now < peer->last_received + raft->config.election_ms &&
           raft_log_last(&raft->log) - peer->match <= raft->config.batch_entries_max;
}

bool hm_raft_progress(const struct hm_raft *raft, hm_ms now, const struct hm_id *id,
                      uint64_t *match, bool *responsive)
{
    const struct raft_peer *peer = raft->role == HM_RAFT_LEADER ? raft_peer_find(raft, id) : NULL;
    if (!peer) {
        return false;
    }
    *match = peer->match;
    *responsive = now < peer->last_received + raft->config.election_ms;
    return true;
}

bool hm_raft_answered_after(const struct hm_raft *raft, const struct hm_id *id, hm_ms time)
{
    const struct raft_peer *peer = raft->role == HM_RAFT_LEADER ? raft_peer_find(raft, id) : NULL;
    return peer && peer->has_answered && peer->last_received > time;
}

bool hm_raft_has_quorum(const struct hm_raft *raft, hm_ms now)
{
    now = hm_max(now, raft->now);
    if (raft->role == HM_RAFT_LEADER) {
        return now < raft_quorum_contact_time(raft, now) + raft_silence_ms(raft);
    }
    return raft->has_leader_contact && now >= raft->silent_until &&
           now < raft->leader_contact_at + raft_silence_ms(raft);
}

const struct hm_voter *hm_raft_voters(const struct hm_raft *raft, size_t *count)
{
    *count = raft->voters_count;
    return raft->voters;
}

const struct hm_voter *hm_raft_voter(const struct hm_raft *raft, const struct hm_id *id)
{
    uint32_t at = raft ? raft_voters_find(raft->voters, raft->voters_count, id) : 0;
    return raft && at < raft->voters_count ? &raft->voters[at] : NULL;
}

bool hm_raft_votes(const struct hm_raft *raft, const struct hm_id *id)
{
    const struct hm_voter *voter = hm_raft_voter(raft, id);
    return voter && voter->voting;
}
