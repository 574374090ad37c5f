#include "core/log/participant.h"

#include "core/base/assert.h"
#include "core/base/hash.h"
#include "core/base/hash_index.h"
#include "core/base/memory.h"

#include <string.h>

/* The most callers that wait for one request; others are told HM_BUSY. */
#define ASKERS_MAX 8u
/* Applied entries are dropped from Raft's memory in steps of so many. */
#define FORGET_EVERY 512u
/* A broken participant that leads hands over so often: the next leader may be broken, too. */
#define HAND_OVER_MS 1000u
/* The log is compacted after so much `work`, which takes 0.2 s: a start repeats the work of all
 * entries behind the snapshot. */
#define WORK_MAX (1u << 27)
/* Slots of `by_seq` are places in the queue, counted modulo SLOT_MASK + 1. */
#define SLOT_MASK 0x7fffffffu

/* A request that is in the log and waits for its commit. */
struct pending {
    uint64_t index; /* Raft's */
    uint64_t term;
    struct hm_id session;
    uint64_t seq;
    uint64_t tokens[ASKERS_MAX];
    size_t token_count;
};

/* A snapshot without the kept entries. It can replace Raft's log up to `index` once no entry before
 * it is kept any more: those that are kept then stand behind it in the log. */
struct light {
    uint64_t index;         /* of the log's last entry */
    struct hm_buf snapshot; /* encoded log_snapshot */
};

/* A snapshot that is being written, of the state when it was begun. */
struct writing {
    uint64_t index;        /* of the log's last entry */
    uint64_t applied;      /* Raft's */
    struct hm_buf raft;    /* see hm_raft_begin_snapshot */
    struct hm_buf replica; /* see hm_replica_describe */
    struct hm_buf state;   /* state of the machine as far as it is written; in the end the whole
                              snapshot */
};

/* What a snapshot is written for; all but TO_SHORTEN carry the kept entries. */
enum purpose { FOR_NOTHING, TO_SHORTEN, TO_COMPACT, TO_SERVE };

struct answer {
    uint64_t token;
    struct hm_outcome outcome;
};

struct hm_participant {
    struct hm_participant_config config;
    struct hm_raft *raft;
    struct hm_replica replica;
    uint64_t applied; /* Raft index */
    uint64_t told_ms; /* log time that was last put into an entry */
    hm_ms told_at;
    bool broken;
    hm_ms hand_over_at;      /* when it is broken */
    uint32_t forget_every;   /* entries */
    uint64_t snapshot_bytes; /* size of the last snapshot taken here */
    uint64_t applied_bytes;  /* bytes applied since then */
    uint64_t work;           /* sessions moved and entries searched since the log was compacted */
    enum purpose purpose;    /* of the snapshot that is being written; FOR_NOTHING: there is none */
    struct writing writing;
    hm_ms write_at;       /* its next piece */
    struct light *lights; /* oldest first */
    size_t light_count;

    struct pending *pending; /* by rising index; pending_first..pending_first+pending_count */
    size_t pending_first;
    size_t pending_count;
    uint32_t passed;        /* requests that have left the queue, modulo SLOT_MASK + 1 */
    struct hm_index by_seq; /* of (session, seq); the slot is (passed + place) & SLOT_MASK */

    struct hm_arena arena;          /* of an entry that is being applied */
    struct hm_outcome outcome;      /* of the entry applied last */
    uint64_t answering[ASKERS_MAX]; /* tokens of the callers that wait for `outcome` */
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
    hm_kept_limit(&participant->replica.kept, config->keep);
    return participant;
}

static void drop_lights(struct hm_participant *participant, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        hm_buf_fini(&participant->lights[i].snapshot);
    }
    HM_TAKE_OUT(participant->lights, participant->light_count, 0, count);
}

static void writing_fini(struct writing *writing)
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
    drop_lights(participant, participant->light_count);
    writing_fini(&participant->writing);
    hm_free(participant->lights);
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

/* ---- what waits for its commit ---- */

static uint64_t hash_of(const struct hm_id *session, uint64_t seq)
{
    return hm_hash_id(seq, session);
}

/* The request that is filed at this place. */
static struct pending *pending_at(const struct hm_participant *participant, uint32_t slot)
{
    return &participant
                ->pending[participant->pending_first + ((slot - participant->passed) & SLOT_MASK)];
}

static struct pending *find_pending(struct hm_participant *participant, const struct hm_id *session,
                                    uint64_t seq)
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
        uint32_t slot = (participant->passed + (uint32_t)participant->pending_count) & SLOT_MASK;
        hm_index_add(&participant->by_seq, hash_of(&submission->session, submission->seq), slot);
    }
    HM_ENQUEUE(participant->pending, participant->pending_first, participant->pending_count) =
        (struct pending){
            .index = index,
            .term = term,
            .session = submission->session,
            .seq = submission->seq,
            .tokens = {submission->token},
            .token_count = submission->token ? 1 : 0,
        };
}

/* Takes the oldest request out; valid until the next add_pending. */
static const struct pending *pop_pending(struct hm_participant *participant)
{
    HM_ASSERT(participant->pending_count > 0);
    const struct pending *oldest = &participant->pending[participant->pending_first++];
    if (oldest->seq) {
        hm_index_remove(&participant->by_seq, hash_of(&oldest->session, oldest->seq),
                        participant->passed);
    }
    participant->passed = (participant->passed + 1) & SLOT_MASK;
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

/* Answers the waiting requests of earlier terms: only the leader of the same term knows what
 * becomes of them. */
static void disown_pending(struct hm_participant *participant)
{
    bool leads = hm_raft_role(participant->raft) == HM_RAFT_LEADER;
    uint64_t term = hm_raft_term(participant->raft);
    while (participant->pending_count &&
           (!leads || participant->pending[participant->pending_first].term < term)) {
        const struct pending *pending = pop_pending(participant);
        for (size_t i = 0; i < pending->token_count; i++) {
            answer_call(participant, pending->tokens[i], HM_NOT_LEADER);
        }
    }
}

/* Log time follows the voters' clocks. If the log is ahead of them, because a clock was wrong for a
 * while, its time goes on a little slower than they do instead of standing still: so what ends at a
 * certain log time does end, and the clocks catch up. */
uint64_t hm_participant_time(struct hm_participant *participant, hm_ms now)
{
    uint64_t clocks_ms = hm_raft_time(participant->raft, now);
    hm_ms passed = now - participant->told_at;
    uint64_t log_ms = participant->told_ms + (participant->told_ms ? passed - passed / 8 : 0);
    if (clocks_ms == 0) {
        return 0;
    }
    log_ms = hm_max(log_ms, participant->replica.time_ms);
    participant->told_at = now;
    participant->told_ms = hm_max(clocks_ms, log_ms);
    return participant->told_ms;
}

enum hm_status hm_participant_propose(struct hm_participant *participant, hm_ms now,
                                      const struct hm_submission *submission)
{
    struct pending *twin = submission->seq && hm_raft_role(participant->raft) == HM_RAFT_LEADER
                               ? find_pending(participant, &submission->session, submission->seq)
                               : NULL;
    if (twin && twin->token_count == ASKERS_MAX) {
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

void hm_participant_keep(struct hm_participant *participant, struct hm_keep keep)
{
    hm_kept_limit(&participant->replica.kept, keep);
}

enum hm_status hm_participant_recover(struct hm_participant *participant, hm_ms now,
                                      uint64_t generation, const struct hm_submission *submission)
{
    HM_LOCAL(hm_buf, body);
    if (participant->broken) {
        return HM_DAMAGED;
    }
    if (submission) {
        /* Without a time: there is no majority whose clocks could correct this one. */
        hm_message_encode(&body, &HM_MSG(log_request, .request = submission->request));
    }
    return hm_raft_recover(participant->raft, now, generation, hm_buf_view(&body));
}

/* ---- snapshots ---- */

/* Everything in a snapshot but the machine's state. */
static enum hm_status describe(struct hm_participant *participant, bool with_kept,
                               struct writing *out)
{
    *out = (struct writing){.index = participant->replica.index, .applied = participant->applied};
    enum hm_status status = hm_raft_begin_snapshot(participant->raft, out->applied, &out->raft);
    if (status == HM_OK) { /* else the log no longer has all kept entries */
        hm_replica_describe(&participant->replica, with_kept, &out->replica);
    }
    return status;
}

/* The machine's state is complete: makes it the snapshot. */
static enum hm_status complete(struct writing *writing)
{
    hm_message_complete(hm_buf_view(&writing->replica), &writing->state);
    return hm_raft_end_snapshot(&writing->raft, &writing->state);
}

/* Writes a whole snapshot at once. */
static enum hm_status write_now(struct hm_participant *participant, struct writing *out)
{
    const struct hm_machine *machine = participant->config.machine;
    enum hm_status status = describe(participant, true, out);
    if (status != HM_OK) {
        return status;
    }
    if (machine->snapshot) {
        machine->snapshot(participant->config.context, &out->state);
    }
    return complete(out);
}

static enum hm_status compact(struct hm_participant *participant, struct writing *writing)
{
    size_t size = writing->state.size;
    enum hm_status status = hm_raft_compact(participant->raft, &writing->state);
    if (status == HM_OK) {
        participant->snapshot_bytes = size;
        participant->work = 0;
        drop_lights(participant, participant->light_count);
    }
    return status;
}

enum hm_status hm_participant_compact(struct hm_participant *participant)
{
    struct writing writing;
    if (participant->broken) {
        return HM_DAMAGED;
    }
    enum hm_status status = hm_raft_may_compact(participant->raft, participant->applied);
    if (status != HM_OK) {
        return status;
    }
    hm_kept_pack(&participant->replica.kept, UINT64_MAX);
    status = write_now(participant, &writing);
    if (status == HM_OK) {
        status = compact(participant, &writing);
        participant->applied_bytes = 0;
    }
    writing_fini(&writing);
    return status;
}

enum hm_status hm_participant_snapshot(struct hm_participant *participant, struct hm_buf *out)
{
    struct writing writing;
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

/* Shortens Raft's log with the newest snapshot behind which all kept entries are. */
static void use_lights(struct hm_participant *participant)
{
    uint64_t oldest = hm_replica_oldest(&participant->replica);
    size_t good = participant->light_count;
    while (good > 0 && participant->lights[good - 1].index >= oldest) {
        good--;
    }
    if (good == 0) {
        return;
    }
    enum hm_status status =
        hm_raft_compact(participant->raft, &participant->lights[good - 1].snapshot);
    /* Raft's log is not durable that far yet: the snapshot is used the next time. */
    drop_lights(participant, status == HM_NOT_READY || status == HM_IO ? good - 1 : good);
}

static void add_light(struct hm_participant *participant, struct writing *writing)
{
    size_t count = participant->light_count;
    HM_ASSERT(count == 0 || participant->lights[count - 1].index <= writing->index);
    participant->snapshot_bytes = writing->state.size;
    HM_APPEND(participant->lights, participant->light_count) =
        (struct light){writing->index, writing->state};
    writing->state = (struct hm_buf){0};
}

static void give_up_writing(struct hm_participant *participant)
{
    participant->purpose = FOR_NOTHING;
    writing_fini(&participant->writing);
}

static void end_writing(struct hm_participant *participant)
{
    struct writing *writing = &participant->writing;
    enum hm_status status = complete(writing);
    if (status == HM_OK && participant->purpose == TO_SHORTEN) {
        add_light(participant, writing);
        use_lights(participant);
    } else if (status == HM_OK && participant->purpose == TO_COMPACT) {
        status = compact(participant, writing);
    } else if (status == HM_OK) {
        status = hm_raft_serve(participant->raft, &writing->state);
    }
    (void)status; /* if it failed, the snapshot is asked for again */
    give_up_writing(participant);
}

/* Begins a snapshot. A machine that can do so writes it in pieces, one at each tick. */
static void begin_writing(struct hm_participant *participant, enum purpose purpose)
{
    const struct hm_machine *machine = participant->config.machine;
    struct writing *writing = &participant->writing;
    bool with_kept = purpose == TO_COMPACT || purpose == TO_SERVE;
    if (participant->purpose != FOR_NOTHING || participant->broken ||
        describe(participant, with_kept, writing) != HM_OK) {
        return; /* it is asked for again */
    }
    participant->purpose = purpose;
    participant->applied_bytes = purpose == TO_SERVE ? participant->applied_bytes : 0;
    if (machine->snapshot_begin) {
        machine->snapshot_begin(participant->config.context, &writing->state);
        participant->write_at = 0;
        return;
    }
    if (machine->snapshot) {
        machine->snapshot(participant->config.context, &writing->state);
    }
    end_writing(participant);
}

void hm_participant_shorten(struct hm_participant *participant)
{
    begin_writing(participant, TO_SHORTEN);
}

void hm_participant_let_go(struct hm_participant *participant)
{
    if (participant->purpose == FOR_NOTHING &&
        hm_raft_may_compact(participant->raft, participant->applied) == HM_OK) {
        hm_kept_pack(&participant->replica.kept, UINT64_MAX);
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
        hm_participant_let_go(participant);
    }
    if (participant->purpose == FOR_NOTHING || now < participant->write_at) {
        return;
    }
    participant->write_at = now + 1;
    if (!participant->config.machine->snapshot_more(participant->config.context,
                                                    &participant->writing.state)) {
        end_writing(participant);
    }
}

hm_ms hm_participant_deadline(const struct hm_participant *participant)
{
    hm_ms deadline = hm_raft_deadline(participant->raft);
    bool writes = participant->purpose != FOR_NOTHING;
    return writes && participant->write_at < deadline ? participant->write_at : deadline;
}

/* ---- what Raft says ---- */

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
        participant->work += hm_kept_count(&participant->replica.kept) / 4;
    }
    if (participant->pending_count &&
        participant->pending[participant->pending_first].index == index) {
        const struct pending *oldest = pop_pending(participant);
        participant->answering_count = oldest->token_count;
        memcpy(participant->answering, oldest->tokens, sizeof oldest->tokens);
    }
    out->outcome = &participant->outcome;
}

/* Drops entries from Raft's memory that are applied, and that no follower lacks: they are in the
 * journal. */
static void forget_entries(struct hm_participant *participant)
{
    if (participant->applied % participant->forget_every == 0 && !participant->broken) {
        bool serves = participant->purpose == TO_SERVE; /* the follower needs the entries behind the
                                                           snapshot */
        uint64_t index = hm_raft_unneeded(participant->raft, serves ? participant->writing.applied
                                                                    : participant->applied);
        hm_kept_pack(&participant->replica.kept, index);
        hm_raft_forget(participant->raft, index);
    }
}

/* The invariants, asserted after every entry. */
static void check_participant(const struct hm_participant *participant)
{
    const struct hm_replica *replica = &participant->replica;
    HM_ASSERT(participant->applied <= hm_raft_commit(participant->raft));
    HM_ASSERT(replica->kept.last == replica->index);
    HM_ASSERT(hm_kept_count(&replica->kept) <= replica->index);
    /* Requests are answered when their entry is applied. */
    HM_ASSERT(participant->pending_count == 0 ||
              participant->pending[participant->pending_first].index > participant->applied);
    HM_ASSERT(participant->by_seq.used <= participant->pending_count);
}

/* Applies a committed entry; false: there is nothing to tell. */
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
        drop_lights(participant, participant->light_count);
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

static bool take_notice(struct hm_participant *participant, const struct hm_effect *effect,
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
        /* A state that is large is written when as much has come to it: no byte twice as often. */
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
        bool tells = true;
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
            tells = apply_entry(participant, &effect, out);
            break;
        case HM_EFFECT_NOTIFY:
            tells = take_notice(participant, &effect, out);
            break;
        case HM_EFFECT_NONE:
            tells = false;
            break;
        }
        if (tells || pop_answer(participant, out)) {
            return true;
        }
    }
    return false;
}
