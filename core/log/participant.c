#include "core/log/participant.h"

#include "core/base/hash_index.h"
#include "core/base/memory.h"

#include <string.h>

/* Maximum number of callers waiting for one request. Further callers get HM_BUSY. */
#define WAITERS_MAX 8u
/* Applied entries are evicted from Raft's memory in steps of this size. */
#define FORGET_EVERY 512u
/* Minimum interval between a broken leader's transfers, because the next leader may be broken
 * too. */
#define HAND_OVER_MS 1000u
/* The log is compacted after this much `work` (about 0.2 s), because a restart replays all
 * entries after the snapshot. */
#define WORK_MAX (1u << 27)
/* Encoding a state of this size takes milliseconds, and so does storing the snapshot. The two steps
 * then run in separate turns of the event loop. */
#define LARGE_STATE_BYTES (1u << 20)
/* Slots of `by_seq` are queue positions modulo SLOT_MASK + 1. */
#define SLOT_MASK 0x7fffffffu

/* A request that is in the log and waits for its commit. */
struct pending_request {
    uint64_t index; /* Raft index */
    uint64_t term;
    struct hm_id session;
    uint64_t seq;
    uint64_t tokens[WAITERS_MAX];
    size_t token_count;
};

/* A snapshot without the retained entries. It can replace the Raft log up to `index` once all
 * retained entries are newer than `index`, and therefore remain in the log. */
struct light_snapshot {
    uint64_t index;         /* index of the replica's last entry */
    struct hm_buf snapshot; /* encoded log_snapshot */
};

/* A snapshot in progress, which captures the state at its start. */
struct snapshot_job {
    uint64_t index;        /* index of the replica's last entry */
    uint64_t applied;      /* Raft index of the last applied entry */
    struct hm_buf raft;    /* see hm_raft_begin_snapshot */
    struct hm_buf replica; /* see hm_replica_describe */
    struct hm_buf state; /* The machine state serialized so far, and finally the whole snapshot. */
};

/* The purpose of a snapshot. All except TO_SHORTEN include the retained entries. */
enum snapshot_purpose { FOR_NOTHING, TO_SHORTEN, TO_COMPACT, TO_SERVE };

struct answer {
    uint64_t token;
    struct hm_outcome outcome;
};

struct hm_participant {
    struct hm_participant_config config;
    struct hm_raft *raft;
    struct hm_replica replica;
    uint64_t applied;     /* Raft index of the last applied entry */
    uint64_t reported_ms; /* log time that was last put into an entry */
    hm_ms reported_at;
    bool broken;
    hm_ms hand_over_at;      /* when to transfer the leadership next, while the replica is broken */
    uint32_t forget_every;   /* interval, in applied entries, at which old entries are dropped */
    uint64_t snapshot_bytes; /* size of the last snapshot taken here */
    uint64_t applied_bytes;  /* bytes applied since the last snapshot */
    uint64_t work;           /* replay cost since compaction: sessions moved, entries searched */
    enum snapshot_purpose purpose; /* purpose of the snapshot in progress, or FOR_NOTHING */
    struct snapshot_job writing;
    hm_ms write_at;                         /* when to write the next piece */
    struct light_snapshot *light_snapshots; /* oldest first */
    size_t light_count;

    /* Pending requests by ascending index, starting at pending_first. */
    struct pending_request *pending;
    size_t pending_first;
    size_t pending_count;
    uint32_t dequeued_count; /* requests that have left the queue, modulo SLOT_MASK + 1 */
    struct hm_index by_seq;  /* (session, seq) -> (passed + queue position) & SLOT_MASK */

    struct hm_arena arena;           /* for the entry being applied */
    struct hm_outcome outcome;       /* result of the last applied entry */
    uint64_t answering[WAITERS_MAX]; /* tokens of the callers that wait for `outcome` */
    size_t answering_count;
    struct answer *answers; /* other answers: answer_first .. answer_count */
    size_t answer_first;
    size_t answer_count;
};

static bool body_of(void *raft, uint64_t raft_index, struct hm_bytes *out)
{
    return hm_raft_body(raft, raft_index, out);
}

struct hm_participant *hm_participant_new(const struct hm_participant_config *config, hm_ms now)
{
    struct hm_participant *participant = hm_alloc(1, sizeof *participant);
    participant->config = *config;
    participant->raft = hm_raft_new(&config->raft, now);
    hm_replica_init(&participant->replica, config->machine, config->context);
    participant->forget_every =
        config->raft.trailing_entries ? config->raft.trailing_entries / 8 + 1 : FORGET_EVERY;
    hm_replica_look_up(&participant->replica, body_of, participant->raft);
    hm_retained_limit(&participant->replica.retained, config->keep);
    return participant;
}

static void drop_light_snapshots(struct hm_participant *participant, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        hm_buf_fini(&participant->light_snapshots[i].snapshot);
    }
    HM_REMOVE(participant->light_snapshots, participant->light_count, 0, count);
}

static void writing_fini(struct snapshot_job *writing)
{
    hm_buf_fini(&writing->raft);
    hm_buf_fini(&writing->replica);
    hm_buf_fini(&writing->state);
}

void hm_participant_free(struct hm_participant *participant)
{
    if (!participant) {
        return;
    }
    hm_raft_free(participant->raft);
    hm_replica_fini(&participant->replica);
    hm_index_fini(&participant->by_seq);
    drop_light_snapshots(participant, participant->light_count);
    writing_fini(&participant->writing);
    hm_free(participant->light_snapshots);
    hm_arena_fini(&participant->arena);
    hm_free(participant->pending);
    hm_free(participant->answers);
    hm_free(participant);
}

struct hm_raft *hm_participant_raft(const struct hm_participant *participant)
{
    return participant->raft;
}

const struct hm_replica *hm_participant_replica(const struct hm_participant *participant)
{
    return &participant->replica;
}

uint64_t hm_participant_applied(const struct hm_participant *participant)
{
    return participant->applied;
}

enum hm_status hm_participant_input(struct hm_participant *participant, hm_ms now,
                                    const struct hm_peer *from, const struct hm_message *message)
{
    return hm_raft_input(participant->raft, now, from, message);
}

/* ---- pending requests ---- */

static uint64_t hash_of(const struct hm_id *session, uint64_t seq)
{
    return hm_hash_id(seq, session);
}

/* Returns the request for a slot of `by_seq`. */
static struct pending_request *pending_at(const struct hm_participant *participant, uint32_t slot)
{
    return &participant->pending[participant->pending_first +
                                 ((slot - participant->dequeued_count) & SLOT_MASK)];
}

static struct pending_request *find_pending(struct hm_participant *participant,
                                            const struct hm_id *session, uint64_t seq)
{
    uint32_t at = HM_INDEX_FIND(&participant->by_seq, hash_of(session, seq), slot,
                                pending_at(participant, slot)->seq == seq &&
                                    hm_id_equal(&pending_at(participant, slot)->session, session));
    return at == HM_INDEX_END ? NULL : pending_at(participant, at);
}

static void add_pending(struct hm_participant *participant, const struct hm_submission *submission,
                        uint64_t index, uint64_t term)
{
    if (submission->seq) {
        uint32_t slot =
            (participant->dequeued_count + (uint32_t)participant->pending_count) & SLOT_MASK;
        hm_index_add(&participant->by_seq, hash_of(&submission->session, submission->seq), slot);
    }
    HM_ENQUEUE(participant->pending, participant->pending_first, participant->pending_count) =
        (struct pending_request){
            .index = index,
            .term = term,
            .session = submission->session,
            .seq = submission->seq,
            .tokens = {submission->token},
            .token_count = submission->token ? 1 : 0,
        };
}

/* Pops the oldest request, which is valid until the next add_pending. */
static const struct pending_request *pop_pending(struct hm_participant *participant)
{
    HM_ASSERT(participant->pending_count > 0);
    const struct pending_request *oldest = &participant->pending[participant->pending_first++];
    if (oldest->seq) {
        hm_index_remove(&participant->by_seq, hash_of(&oldest->session, oldest->seq),
                        participant->dequeued_count);
    }
    participant->dequeued_count = (participant->dequeued_count + 1) & SLOT_MASK;
    if (--participant->pending_count == 0) {
        participant->pending_first = 0;
    }
    return oldest;
}

static void answer_call(struct hm_participant *participant, uint64_t token, enum hm_status status)
{
    HM_APPEND(participant->answers, participant->answer_count) =
        (struct answer){token, {.status = status, .index = participant->replica.index}};
}

/* Fails the pending requests with HM_NOT_LEADER after a loss of leadership or a change of term,
 * because their outcome is no longer known here. */
static void disown_pending(struct hm_participant *participant)
{
    bool leads = hm_raft_role(participant->raft) == HM_RAFT_LEADER;
    uint64_t term = hm_raft_term(participant->raft);
    while (participant->pending_count &&
           (!leads || participant->pending[participant->pending_first].term < term)) {
        const struct pending_request *pending = pop_pending(participant);
        for (size_t i = 0; i < pending->token_count; i++) {
            answer_call(participant, pending->tokens[i], HM_NOT_LEADER);
        }
    }
}

/* Log time follows the voters' clocks. If it is ahead of them after a clock error, it advances
 * slightly slower than real time instead of stopping. Timeouts in log time thus still expire,
 * and the clocks catch up. */
uint64_t hm_participant_time(struct hm_participant *participant, hm_ms now)
{
    uint64_t clocks_ms = hm_raft_time(participant->raft, now);
    hm_ms passed = now - participant->reported_at;
    uint64_t log_ms =
        participant->reported_ms + (participant->reported_ms ? passed - passed / 8 : 0);
    if (clocks_ms == 0) {
        return 0;
    }
    log_ms = hm_max(log_ms, participant->replica.time_ms);
    participant->reported_at = now;
    participant->reported_ms = hm_max(clocks_ms, log_ms);
    return participant->reported_ms;
}

enum hm_status hm_participant_propose(struct hm_participant *participant, hm_ms now,
                                      const struct hm_submission *submission)
{
    struct pending_request *twin =
        submission->seq && hm_raft_role(participant->raft) == HM_RAFT_LEADER
            ? find_pending(participant, &submission->session, submission->seq)
            : NULL;
    if (twin && twin->token_count == WAITERS_MAX) {
        return HM_BUSY;
    }
    if (twin) {
        if (submission->token) {
            twin->tokens[twin->token_count++] = submission->token;
        }
        return HM_OK;
    }
    HM_LOCAL(hm_buf, body);
    hm_message_encode(&body,
                      &HM_MSG(log_request, .session = submission->session, .seq = submission->seq,
                              .time_ms = hm_participant_time(participant, now),
                              .request = submission->request));
    uint64_t index;
    uint64_t term;
    enum hm_status status =
        hm_raft_propose(participant->raft, now, hm_buf_view(&body), &index, &term);
    if (status == HM_OK) {
        add_pending(participant, submission, index, term);
    }
    return status;
}

enum hm_status hm_participant_read(struct hm_participant *participant, hm_ms now, uint64_t token)
{
    return participant->broken ? HM_NOT_LEADER : hm_raft_read(participant->raft, now, token);
}

void hm_participant_keep(struct hm_participant *participant, struct hm_log_retention keep)
{
    hm_retained_limit(&participant->replica.retained, keep);
}

enum hm_status hm_participant_recover(struct hm_participant *participant, hm_ms now,
                                      uint64_t generation, const struct hm_bytes *requests,
                                      size_t count)
{
    if (participant->broken) {
        return HM_DAMAGED;
    }
    struct hm_buf *bodies = hm_alloc(count + 1, sizeof *bodies);
    for (size_t i = 0; i < count; i++) {
        /* No timestamp, because there is no majority of clocks to check the local clock against. */
        hm_message_encode(&bodies[i], &HM_MSG(log_request, .request = requests[i]));
    }
    enum hm_status status = hm_raft_recover(participant->raft, now, generation, bodies, count);
    HM_FREE_ALL(bodies, count, body, hm_buf_fini(body));
    return status;
}

/* ---- snapshots ---- */

/* Captures all parts of a snapshot except the machine state. */
static enum hm_status capture_metadata(struct hm_participant *participant, bool with_retained,
                                       struct snapshot_job *out)
{
    *out =
        (struct snapshot_job){.index = participant->replica.index, .applied = participant->applied};
    enum hm_status status = hm_raft_begin_snapshot(participant->raft, out->applied, &out->raft);
    if (status == HM_OK) { /* otherwise the log lacks some retained entries */
        hm_replica_describe(&participant->replica, with_retained, &out->replica);
    }
    return status;
}

/* Wraps the fully serialized machine state into a snapshot. */
static enum hm_status complete_snapshot(struct snapshot_job *writing)
{
    hm_message_complete(hm_buf_view(&writing->replica), &writing->state);
    return hm_raft_end_snapshot(&writing->raft, &writing->state);
}

/* Writes a whole snapshot synchronously. */
static enum hm_status write_now(struct hm_participant *participant, struct snapshot_job *out)
{
    const struct hm_machine *machine = participant->config.machine;
    enum hm_status status = capture_metadata(participant, true, out);
    if (status != HM_OK) {
        return status;
    }
    if (machine->snapshot) {
        machine->snapshot(participant->config.context, &out->state);
    }
    return complete_snapshot(out);
}

static enum hm_status compact_log(struct hm_participant *participant, struct snapshot_job *writing)
{
    size_t size = writing->state.size;
    enum hm_status status = hm_raft_compact(participant->raft, &writing->state);
    if (status == HM_OK) {
        participant->snapshot_bytes = size;
        participant->work = 0;
        drop_light_snapshots(participant, participant->light_count);
    }
    return status;
}

enum hm_status hm_participant_compact(struct hm_participant *participant)
{
    struct snapshot_job writing;
    if (participant->broken) {
        return HM_DAMAGED;
    }
    enum hm_status status = hm_raft_may_compact(participant->raft, participant->applied);
    if (status != HM_OK) {
        return status;
    }
    hm_retained_pack(&participant->replica.retained, UINT64_MAX);
    status = write_now(participant, &writing);
    if (status == HM_OK) {
        status = compact_log(participant, &writing);
        participant->applied_bytes = 0;
    }
    writing_fini(&writing);
    return status;
}

enum hm_status hm_participant_snapshot(struct hm_participant *participant, struct hm_buf *out)
{
    struct snapshot_job writing;
    if (participant->broken) {
        return HM_DAMAGED;
    }
    enum hm_status status = write_now(participant, &writing);
    if (status == HM_OK) {
        hm_buf_fini(out);
        *out = writing.state;
        writing.state = (struct hm_buf){0};
    }
    writing_fini(&writing);
    return status;
}

/* Compacts the Raft log with the newest light snapshot that precedes all retained entries. */
static void compact_with_light_snapshot(struct hm_participant *participant)
{
    uint64_t oldest = hm_replica_oldest(&participant->replica);
    size_t usable_count = participant->light_count;
    while (usable_count > 0 && participant->light_snapshots[usable_count - 1].index >= oldest) {
        usable_count--;
    }
    if (usable_count == 0) {
        return;
    }
    enum hm_status status = hm_raft_compact(
        participant->raft, &participant->light_snapshots[usable_count - 1].snapshot);
    /* If the Raft log is not durable that far yet, keep the snapshot for the next attempt. */
    drop_light_snapshots(participant, status == HM_NOT_READY || status == HM_IO ? usable_count - 1
                                                                                : usable_count);
}

static void add_light(struct hm_participant *participant, struct snapshot_job *writing)
{
    size_t count = participant->light_count;
    HM_ASSERT(count == 0 || participant->light_snapshots[count - 1].index <= writing->index);
    participant->snapshot_bytes = writing->state.size;
    HM_APPEND(participant->light_snapshots, participant->light_count) =
        (struct light_snapshot){writing->index, writing->state};
    writing->state = (struct hm_buf){0};
}

static void give_up_writing(struct hm_participant *participant)
{
    participant->purpose = FOR_NOTHING;
    writing_fini(&participant->writing);
}

static void end_writing(struct hm_participant *participant)
{
    struct snapshot_job *writing = &participant->writing;
    enum hm_status status = complete_snapshot(writing);
    if (status == HM_OK && participant->purpose == TO_SHORTEN) {
        add_light(participant, writing);
        compact_with_light_snapshot(participant);
    } else if (status == HM_OK && participant->purpose == TO_COMPACT) {
        status = compact_log(participant, writing);
    } else if (status == HM_OK) {
        status = hm_raft_serve(participant->raft, &writing->state);
    }
    (void)status; /* after a failure, the snapshot is requested again */
    give_up_writing(participant);
}

/* Begins a snapshot. If the machine supports incremental snapshots, one piece is written per
 * tick. */
static void begin_writing(struct hm_participant *participant, enum snapshot_purpose purpose)
{
    const struct hm_machine *machine = participant->config.machine;
    struct snapshot_job *writing = &participant->writing;
    bool with_retained = purpose == TO_COMPACT || purpose == TO_SERVE;
    if (participant->purpose != FOR_NOTHING || participant->broken ||
        capture_metadata(participant, with_retained, writing) != HM_OK) {
        return; /* the snapshot is requested again */
    }
    participant->purpose = purpose;
    if (purpose != TO_SERVE) {
        participant->applied_bytes = 0;
    }
    participant->write_at = 0;
    if (machine->snapshot_begin) {
        machine->snapshot_begin(participant->config.context, &writing->state);
        return;
    }
    if (machine->snapshot) {
        machine->snapshot(participant->config.context, &writing->state);
    }
    if (writing->state.size < LARGE_STATE_BYTES) {
        end_writing(participant);
    }
}

void hm_participant_shorten(struct hm_participant *participant)
{
    begin_writing(participant, TO_SHORTEN);
}

void hm_participant_compact_in_background(struct hm_participant *participant)
{
    if (participant->purpose == FOR_NOTHING &&
        hm_raft_may_compact(participant->raft, participant->applied) == HM_OK) {
        hm_retained_pack(&participant->replica.retained, UINT64_MAX);
        begin_writing(participant, TO_COMPACT);
    }
}

/* ---- time ---- */

void hm_participant_tick(struct hm_participant *participant, hm_ms now)
{
    if (participant->broken && now >= participant->hand_over_at &&
        hm_raft_transfer(participant->raft, now, NULL) == HM_OK) {
        participant->hand_over_at = now + HAND_OVER_MS;
    }
    hm_raft_tick(participant->raft, now);
    if (participant->work > WORK_MAX) {
        hm_participant_compact_in_background(participant);
    }
    if (participant->purpose == FOR_NOTHING || now < participant->write_at) {
        return;
    }
    participant->write_at = now + 1;
    const struct hm_machine *machine = participant->config.machine;
    if (!machine->snapshot_more ||
        !machine->snapshot_more(participant->config.context, &participant->writing.state)) {
        end_writing(participant);
    }
}

hm_ms hm_participant_deadline(const struct hm_participant *participant)
{
    hm_ms deadline = hm_raft_deadline(participant->raft);
    bool writes = participant->purpose != FOR_NOTHING;
    return writes && participant->write_at < deadline ? participant->write_at : deadline;
}

/* ---- Raft effects ---- */

static void apply_request(struct hm_participant *participant, uint64_t index,
                          const struct hm_log_request *request, struct hm_log_effect *out)
{
    const struct hm_sessions *sessions = &participant->replica.sessions;
    bool was_known = hm_sessions_find(sessions, &request->session) != NULL;
    uint64_t before = participant->replica.index;
    hm_replica_apply(&participant->replica, request, index, &participant->outcome);
    const struct hm_session *added =
        was_known ? NULL : hm_sessions_find(sessions, &request->session);
    if (added) {
        participant->work += sessions->count - (size_t)(added - sessions->items);
    } else if (was_known && participant->replica.index == before) {
        participant->work += hm_retained_count(&participant->replica.retained) / 4;
    }
    if (participant->pending_count &&
        participant->pending[participant->pending_first].index == index) {
        const struct pending_request *oldest = pop_pending(participant);
        participant->answering_count = oldest->token_count;
        memcpy(participant->answering, oldest->tokens, sizeof oldest->tokens);
    }
    out->outcome = &participant->outcome;
}

/* Evicts applied entries that no follower needs from Raft's memory. They remain in the journal. */
static void forget_entries(struct hm_participant *participant)
{
    if (participant->applied % participant->forget_every == 0 && !participant->broken) {
        /* The follower will need the entries after the snapshot. */
        bool serves = participant->purpose == TO_SERVE;
        uint64_t index = hm_raft_evictable_index(
            participant->raft, serves ? participant->writing.applied : participant->applied);
        hm_retained_pack(&participant->replica.retained, index);
        hm_raft_forget(participant->raft, index);
    }
}

/* The invariants, asserted after every entry. */
static void check_participant(const struct hm_participant *participant)
{
    const struct hm_replica *replica = &participant->replica;
    HM_ASSERT(participant->applied <= hm_raft_commit(participant->raft));
    HM_ASSERT(replica->retained.last == replica->index);
    HM_ASSERT(hm_retained_count(&replica->retained) <= replica->index);
    /* A request leaves the queue when its entry is applied. */
    HM_ASSERT(participant->pending_count == 0 ||
              participant->pending[participant->pending_first].index > participant->applied);
    HM_ASSERT(participant->by_seq.used <= participant->pending_count);
}

/* Applies a committed entry. Returns false if there is no effect to report. */
static bool apply_entry(struct hm_participant *participant, const struct hm_effect *effect,
                        struct hm_log_effect *out)
{
    struct hm_arena *arena = &participant->arena;
    struct hm_message entry = {0};
    if (participant->broken) {
        return false; /* nothing is applied after an entry that this release does not understand */
    }
    enum hm_status status =
        effect->message.size ? hm_message_decode_first(effect->message, arena, &entry) : HM_OK;
    out->kind = HM_LOG_APPLIED;
    out->number = effect->number;
    out->message = effect->message;
    participant->applied_bytes += effect->message.size;
    if (status == HM_OK && entry.kind == HM_MSG_log_request) {
        apply_request(participant, effect->number, &entry.log_request, out);
    } else if (status == HM_OK && entry.kind == HM_MSG_log_snapshot) {
        status = hm_replica_install(&participant->replica, entry.log_snapshot.state);
        give_up_writing(participant);
        drop_light_snapshots(participant, participant->light_count);
        out->kind = HM_LOG_INSTALLED;
    }
    if (status != HM_OK) {
        participant->broken = true;
        out->kind = HM_LOG_BROKEN;
    } else {
        participant->applied = effect->number;
    }
    hm_arena_clear(arena);
    forget_entries(participant);
    if (!participant->broken) {
        check_participant(participant);
    }
    return true;
}

static bool handle_notice(struct hm_participant *participant, const struct hm_effect *effect,
                          struct hm_log_effect *out)
{
    switch (effect->notice) {
    case HM_RAFT_ROLE_CHANGED:
        disown_pending(participant);
        break;
    case HM_RAFT_READ_READY:
    case HM_RAFT_READ_LOST:
        answer_call(participant, effect->number,
                    effect->notice == HM_RAFT_READ_READY && !participant->broken ? HM_OK
                                                                                 : HM_NOT_LEADER);
        return false;
    case HM_RAFT_DROPPED:
        return false; /* disown_pending has answered already */
    case HM_RAFT_SNAPSHOT_WANTED:
        /* Bound write amplification: wait until the applied bytes reach the size of the last
         * snapshot. */
        if (participant->applied_bytes < participant->snapshot_bytes) {
            return false;
        }
        hm_participant_shorten(participant);
        break;
    case HM_RAFT_SNAPSHOT_LACKING:
        begin_writing(participant, TO_SERVE);
        return false;
    default:
        break;
    }
    out->kind = HM_LOG_NOTICE;
    out->notice = effect->notice;
    out->peer = effect->peer;
    out->number = effect->number;
    return true;
}

static bool pop_answer(struct hm_participant *participant, struct hm_log_effect *out)
{
    out->kind = HM_LOG_ANSWER;
    if (participant->answering_count) {
        out->token = participant->answering[--participant->answering_count];
        out->outcome = &participant->outcome;
        return true;
    }
    if (participant->answer_first < participant->answer_count) {
        const struct answer *ready = &participant->answers[participant->answer_first++];
        out->token = ready->token;
        out->outcome = &ready->outcome;
        return true;
    }
    participant->answer_first = participant->answer_count = 0;
    return false;
}

bool hm_participant_output(struct hm_participant *participant, struct hm_log_effect *out)
{
    struct hm_effect effect;
    *out = (struct hm_log_effect){.log = participant->config.raft.log};
    if (pop_answer(participant, out)) {
        return true;
    }
    while (hm_raft_output(participant->raft, &effect)) {
        bool has_effect = true;
        *out = (struct hm_log_effect){.log = participant->config.raft.log};
        switch (effect.kind) {
        case HM_EFFECT_SEND:
        case HM_EFFECT_PERSIST:
            out->kind = effect.kind == HM_EFFECT_SEND ? HM_LOG_SEND : HM_LOG_PERSIST;
            out->peer = effect.peer;
            out->number = effect.number;
            out->message = effect.message;
            break;
        case HM_EFFECT_APPLY:
            has_effect = apply_entry(participant, &effect, out);
            break;
        case HM_EFFECT_NOTIFY:
            has_effect = handle_notice(participant, &effect, out);
            break;
        case HM_EFFECT_NONE:
            has_effect = false;
            break;
        }
        if (has_effect || pop_answer(participant, out)) {
            return true;
        }
    }
    return false;
}
