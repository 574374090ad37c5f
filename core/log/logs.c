#include "core/log/logs.h"

#include "core/base/memory.h"
#include "core/log/idle_log.h"

#define REVIEW_MS            60000u
#define ENTRY_OVERHEAD_BYTES 64u /* journal overhead per entry, rounded up */

/* A write that is not durable yet. The journal numbers the writes of all logs in one sequence. */
struct write {
    uint64_t number; /* the write's number in the journal */
    uint32_t log;
    uint64_t log_number; /* the write's number in the log's Raft engine */
};

struct open_log {
    uint32_t id;
    struct hm_participant *participant;
};

struct hm_logs {
    struct hm_logs_config config;
    struct hm_random random;
    struct hm_journal *journal; /* NULL: the logs are not persisted */
    struct open_log *items;     /* the open logs, by ascending id */
    size_t count;
    struct hm_idle_log *idle;
    size_t idle_count;
    uint64_t wall_offset; /* wall clock minus monotonic clock, modulo 2^64 */
    bool wall_known;
    size_t turn;          /* the log whose effects come next */
    uint64_t number;      /* number of the last write */
    struct write *writes; /* oldest first */
    size_t write_count;
    bool failed;     /* the disk failed, and the logs have been notified */
    hm_ms review_at; /* next hm_journal_review; 0: not set yet */
};

struct hm_logs *hm_logs_new(const struct hm_logs_config *config)
{
    struct hm_logs *logs = hm_alloc(1, sizeof *logs);
    logs->config = *config;
    hm_random_init(&logs->random, config->seed);
    if (config->durable) {
        logs->journal =
            hm_journal_new(&(struct hm_journal_config){.owner = config->self.id,
                                                       .seed = config->secret,
                                                       .segment_bytes = config->segment_bytes,
                                                       .has_side_output = config->has_side_output});
    }
    return logs;
}

void hm_logs_free(struct hm_logs *logs)
{
    if (!logs) {
        return;
    }
    HM_FREE_ALL(logs->items, logs->count, item, hm_participant_free(item->participant));
    HM_FREE_ALL(logs->idle, logs->idle_count, idle, hm_idle_fini(idle));
    hm_journal_free(logs->journal);
    hm_free(logs->writes);
    hm_free(logs);
}

/* Asserts after every batch that logs are sorted by id and writes by number. */
static void check_logs(const struct hm_logs *logs)
{
    for (size_t i = 1; i < logs->count; i++) {
        HM_ASSERT(logs->items[i - 1].id < logs->items[i].id);
    }
    HM_ASSERT(logs->count <= HM_LOGS_MAX);
    if (logs->write_count) {
        HM_ASSERT(logs->writes[0].number <= logs->writes[logs->write_count - 1].number);
        HM_ASSERT(logs->writes[logs->write_count - 1].number <= logs->number);
    }
}

/* ---- open logs ---- */

struct hm_participant *hm_logs_find(const struct hm_logs *logs, uint32_t log)
{
    const struct open_log *found = HM_FIND(logs->items, logs->count, item, item->id == log);
    return found ? found->participant : NULL;
}

static void set_wall_clocks(const struct hm_logs *logs, size_t at, hm_ms now)
{
    hm_raft_set_wall(hm_participant_raft(logs->items[at].participant), now,
                     logs->wall_known ? now + logs->wall_offset : 0);
}

void hm_logs_set_wall(struct hm_logs *logs, hm_ms now, uint64_t wall_ms)
{
    logs->wall_known = wall_ms != 0;
    logs->wall_offset = wall_ms - now;
    for (size_t i = 0; i < logs->count; i++) {
        set_wall_clocks(logs, i, now);
    }
}

struct hm_participant *hm_logs_open(struct hm_logs *logs, hm_ms now,
                                    const struct hm_participant_config *config)
{
    struct hm_participant_config own = *config;
    HM_ASSERT(!hm_logs_find(logs, own.raft.log));
    if (logs->count >= HM_LOGS_MAX) {
        return NULL;
    }
    own.raft.self = logs->config.self;
    own.raft.seed = hm_random_u64(&logs->random);
    size_t at = logs->count;
    while (at > 0 && logs->items[at - 1].id > own.raft.log) {
        at--;
    }
    HM_INSERT(logs->items, logs->count, at) =
        (struct open_log){own.raft.log, hm_participant_new(&own, now)};
    set_wall_clocks(logs, at, now);
    if (logs->failed) {
        hm_raft_persist_failed(hm_participant_raft(logs->items[at].participant), now);
    }
    return logs->items[at].participant;
}

enum hm_status hm_logs_begin(struct hm_logs *logs, hm_ms, uint32_t log,
                             const struct hm_message *snapshot)
{
    struct hm_participant *participant = hm_logs_find(logs, log);
    HM_ASSERT(participant != NULL && snapshot->kind == HM_MSG_log_snapshot);
    struct hm_raft *raft = hm_participant_raft(participant);
    if (hm_raft_term(raft) || hm_raft_last_index(raft)) {
        return HM_EXISTS;
    }
    /* Any promise to a leader is written after these two records, so it cannot become durable
     * without them. */
    struct hm_message hard =
        HM_MSG(log_hard_state, .log = log, .term = snapshot->log_snapshot.last_term);
    if (snapshot->log_snapshot.log != log || hm_raft_restore(raft, &hard) != HM_OK ||
        hm_raft_restore(raft, snapshot) != HM_OK) {
        return HM_BAD_BYTES;
    }
    if (logs->journal) {
        hm_journal_write(logs->journal, &hard, ++logs->number);
        hm_journal_write(logs->journal, snapshot, ++logs->number);
    }
    return HM_OK;
}

struct hm_participant *hm_logs_next(const struct hm_logs *logs, size_t *cursor, uint32_t *log)
{
    if (*cursor >= logs->count) {
        return NULL;
    }
    *log = logs->items[*cursor].id;
    return logs->items[(*cursor)++].participant;
}

/* Frees the participant of an open log. Its pending writes still reach the disk but are not
 * reported, because the log's next participant numbers its writes from 1 again. */
static void end_participant(struct hm_logs *logs, uint32_t log)
{
    size_t at = 0;
    while (logs->items[at].id != log) {
        at++;
    }
    hm_participant_free(logs->items[at].participant);
    HM_REMOVE(logs->items, logs->count, at, 1);
    HM_FILTER(logs->writes, logs->write_count, write, write->log != log);
}

void hm_logs_forget(struct hm_logs *logs, uint32_t log)
{
    if (!hm_logs_find(logs, log)) {
        return;
    }
    end_participant(logs, log);
    if (logs->journal) {
        hm_journal_write(logs->journal, &HM_MSG(log_forget, .log = log), ++logs->number);
    }
}

bool hm_logs_is_forgotten(const struct hm_logs *logs, uint32_t log)
{
    return logs->journal && hm_journal_is_forgotten(logs->journal, log);
}

struct recovery {
    struct hm_logs *logs;
    hm_ms now;
    hm_logs_open_hook *open;
    void *context;
    bool damaged;
};

static uint32_t log_of(const struct hm_message *message)
{
    switch ((int)message->kind) {
#define LOG_OF(name)    \
    case HM_MSG_##name: \
        return message->name.log;
        LOG_OF(log_hard_state)
        LOG_OF(log_snapshot)
        LOG_OF(log_append)
        LOG_OF(vote_request)
        LOG_OF(vote_reply)
        LOG_OF(append)
        LOG_OF(append_reply)
        LOG_OF(snapshot_chunk)
        LOG_OF(snapshot_reply)
        LOG_OF(timeout_now)
        LOG_OF(forgotten)
#undef LOG_OF
    default:
        return UINT32_MAX;
    }
}

/* ---- idle ---- */

static struct hm_idle_log *find_idle(const struct hm_logs *logs, uint32_t log)
{
    return HM_FIND(logs->idle, logs->idle_count, idle, idle->id == log);
}

bool hm_logs_is_idle(const struct hm_logs *logs, uint32_t log)
{
    return find_idle(logs, log) != NULL;
}

/* Adds a message to an idle log, from journal recovery or from a Raft engine that is closing. */
static void append_to_idle_log(void *context, const struct hm_message *message)
{
    struct hm_logs *logs = context;
    struct hm_idle_log *idle = find_idle(logs, log_of(message));
    if (!idle) {
        idle = &HM_APPEND(logs->idle, logs->idle_count);
        *idle = (struct hm_idle_log){.id = log_of(message)};
    }
    hm_idle_add_message(idle, message, logs->config.resumes);
}

/* Frees the snapshots of idle logs that can be read from the disk again. */
static void free_idle_snapshots(struct hm_logs *logs)
{
    for (size_t i = 0; i < logs->idle_count && logs->config.source; i++) {
        struct hm_idle_log *idle = &logs->idle[i];
        if (idle->snapshot.size &&
            hm_journal_snapshot_index(logs->journal, idle->id) == idle->snapshot_index) {
            hm_bytes_free(idle->snapshot);
            idle->snapshot = (struct hm_bytes){0};
        }
    }
}

static enum hm_status load_snapshot(const struct hm_logs *logs, struct hm_idle_log *idle)
{
    bool is_in_memory = idle->snapshot.size || idle->snapshot_index == 0;
    return is_in_memory ? HM_OK
                        : hm_journal_read_snapshot(logs->config.source, idle->id, &idle->snapshot);
}

static void restore_message(void *context, const struct hm_message *message)
{
    struct recovery *recovery = context;
    uint32_t log = log_of(message);
    struct hm_participant *participant = hm_logs_find(recovery->logs, log);
    struct hm_participant_config config = {.raft.log = log};
    if (!participant && recovery->open(recovery->context, log, &config)) {
        participant = hm_logs_open(recovery->logs, recovery->now, &config);
    }
    if (!participant) {
        append_to_idle_log(recovery->logs, message);
    } else if (hm_raft_restore(hm_participant_raft(participant), message) != HM_OK) {
        recovery->damaged = true;
    }
}

enum hm_status hm_logs_recover(struct hm_logs *logs, hm_ms now, const struct hm_disk_file *files,
                               size_t count, hm_logs_open_hook *open, void *context,
                               struct hm_buf *error, struct hm_buf *report)
{
    struct recovery recovery = {.logs = logs, .now = now, .open = open, .context = context};
    HM_ASSERT(logs->count == 0);
    if (!logs->journal) {
        return HM_OK;
    }
    enum hm_status status =
        hm_journal_recover(logs->journal, files, count, restore_message, &recovery, error, report);
    if (status == HM_OK && recovery.damaged) {
        status = HM_DAMAGED;
        hm_buf_printf(error, "the journal and its snapshots are inconsistent");
    }
    free_idle_snapshots(logs);
    return status;
}

/* ---- input ---- */

enum hm_status hm_logs_input(struct hm_logs *logs, hm_ms now, const struct hm_peer *from,
                             const struct hm_message *message)
{
    struct hm_participant *participant = hm_logs_find(logs, log_of(message));
    return participant ? hm_participant_input(participant, now, from, message) : HM_NOT_FOUND;
}

static void review_logs(struct hm_logs *logs, hm_ms now)
{
    if (logs->review_at && now >= logs->review_at) {
        hm_journal_review(logs->journal);
    }
    if (now >= logs->review_at) {
        logs->review_at = now + REVIEW_MS;
    }
}

void hm_logs_tick(struct hm_logs *logs, hm_ms now)
{
    if (logs->journal) {
        review_logs(logs, now);
    }
    for (size_t i = 0; i < logs->count; i++) {
        hm_participant_tick(logs->items[i].participant, now);
    }
}

hm_ms hm_logs_deadline(const struct hm_logs *logs)
{
    return HM_MIN_OF(logs->items, logs->count, item, hm_participant_deadline(item->participant));
}

void hm_logs_peer_reset(struct hm_logs *logs, hm_ms now, const struct hm_id *peer)
{
    for (size_t i = 0; i < logs->count; i++) {
        hm_raft_peer_reset(hm_participant_raft(logs->items[i].participant), now, peer);
    }
}

/* ---- effects ---- */

static void persist_effect(struct hm_logs *logs, hm_ms now, struct hm_participant *participant,
                           const struct hm_log_effect *effect)
{
    if (!logs->journal) {
        hm_raft_durable(hm_participant_raft(participant), now, effect->number);
        return;
    }
    HM_APPEND(logs->writes, logs->write_count) =
        (struct write){++logs->number, effect->log, effect->number};
    hm_journal_write_encoded(logs->journal, effect->message, logs->number);
}

bool hm_logs_output(struct hm_logs *logs, hm_ms now, struct hm_log_effect *out)
{
    /* Takes all effects of one log, then of the next, until no log has any. */
    for (size_t idle = 0; idle < logs->count;) {
        if (logs->turn >= logs->count) {
            logs->turn = 0;
        }
        struct hm_participant *participant = logs->items[logs->turn].participant;
        if (!hm_participant_output(participant, out)) {
            logs->turn++;
            idle++;
        } else if (out->kind == HM_LOG_PERSIST) {
            persist_effect(logs, now, participant, out);
            idle = 0;
        } else {
            return true;
        }
    }
    return false;
}

/* ---- closing and resuming ---- */

/* Drains the effects of a closing Raft engine and sends its writes to the journal. A snapshot
 * that was not applied yet replaces `snapshot`. */
static void drain_effects(struct hm_logs *logs, hm_ms now, struct hm_participant *participant,
                          uint32_t log, struct hm_buf *snapshot)
{
    struct hm_effect effect;
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    while (hm_raft_output(hm_participant_raft(participant), &effect)) {
        if (effect.kind == HM_EFFECT_PERSIST) {
            persist_effect(logs, now, participant,
                           &(struct hm_log_effect){
                               .log = log, .number = effect.number, .message = effect.message});
        } else if (effect.kind == HM_EFFECT_APPLY &&
                   hm_message_decode_only(effect.message, HM_MSG_log_snapshot, &arena, &message) ==
                       HM_OK) {
            hm_buf_set(snapshot, effect.message);
        }
        hm_arena_clear(&arena);
    }
}

/* Retains the snapshot for the next participant, and writes it if the journal's snapshot is
 * older. */
static void keep_snapshot(struct hm_logs *logs, struct hm_bytes encoded, uint64_t stored_index)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    enum hm_status status = hm_message_decode_only(encoded, HM_MSG_log_snapshot, &arena, &message);
    HM_ASSERT(status == HM_OK);
    if (logs->journal && message.log_snapshot.last_index > stored_index) {
        hm_journal_write(logs->journal, &message, ++logs->number);
    }
    append_to_idle_log(logs, &message);
}

enum hm_status hm_logs_close(struct hm_logs *logs, hm_ms now, uint32_t log)
{
    struct hm_participant *participant = hm_logs_find(logs, log);
    HM_LOCAL(hm_buf, snapshot);
    HM_ASSERT(participant != NULL && logs->config.resumes && !logs->config.has_side_output);
    struct hm_raft *raft = hm_participant_raft(participant);
    enum hm_status status = hm_participant_snapshot(participant, &snapshot);
    /* HM_BAD_ARGUMENT: nothing is applied yet; HM_STALE: Raft has a newer snapshot. */
    if (status != HM_OK && status != HM_BAD_ARGUMENT && status != HM_STALE) {
        return status;
    }
    drain_effects(logs, now, participant, log, &snapshot);
    if (snapshot.size) {
        keep_snapshot(logs, hm_buf_view(&snapshot), hm_raft_snapshot_index(raft));
    }
    if (hm_raft_term(raft) || hm_raft_last_index(raft)) {
        const struct hm_idle_log *idle = find_idle(logs, log);
        hm_raft_export_log(raft, idle ? idle->snapshot_index : 0, append_to_idle_log, logs);
    }
    end_participant(logs, log);
    free_idle_snapshots(logs);
    return HM_OK;
}

enum hm_status hm_logs_resume(struct hm_logs *logs, hm_ms now,
                              const struct hm_participant_config *config)
{
    struct hm_idle_log *idle = find_idle(logs, config->raft.log);
    if (!idle) {
        return HM_NOT_FOUND;
    }
    enum hm_status status = load_snapshot(logs, idle);
    if (status != HM_OK) {
        return status;
    }
    struct hm_participant *participant = hm_logs_open(logs, now, config);
    if (!participant) {
        return HM_FULL;
    }
    struct hm_raft *raft = hm_participant_raft(participant);
    status = hm_idle_restore(idle, raft);
    if (status != HM_OK) {
        end_participant(logs, config->raft.log);
        return status;
    }
    hm_idle_fini(idle);
    *idle = logs->idle[--logs->idle_count];
    hm_raft_note_current(raft);
    /* Writes of the previous participant may still be in flight. Simulate a disk failure, so
     * that Raft rewrites its vote and promises nothing until that write, and thus all earlier
     * writes, are durable. */
    if (!logs->failed) {
        hm_raft_persist_failed(raft, now);
        hm_raft_persist_recovered(raft, now);
    }
    return HM_OK;
}

/* ---- the disk ---- */

bool hm_logs_disk_output(struct hm_logs *logs, struct hm_journal_batch *out)
{
    return logs->journal && hm_journal_output(logs->journal, out);
}

/* Reports each log's highest durable write to its Raft engine. */
static void report_durable(struct hm_logs *logs, hm_ms now, uint64_t number)
{
    size_t done = 0;
    HM_ASSERT(number <= logs->number);
    while (done < logs->write_count && logs->writes[done].number <= number) {
        done++;
    }
    for (size_t i = 0; i < logs->count; i++) {
        size_t last = done;
        while (last > 0 && logs->writes[last - 1].log != logs->items[i].id) {
            last--;
        }
        if (last > 0) {
            hm_raft_durable(hm_participant_raft(logs->items[i].participant), now,
                            logs->writes[last - 1].log_number);
        }
    }
    HM_REMOVE(logs->writes, logs->write_count, 0, done);
}

/* Returns the journal size that triggers compaction, allowing for the retained entries of all
 * logs. */
static uint64_t journal_size_limit(const struct hm_logs *logs)
{
    uint64_t bytes = HM_LOGS_JOURNAL_BYTES;
    if (logs->config.segment_bytes) {
        bytes = HM_LOGS_JOURNAL_BYTES / HM_JOURNAL_SEGMENT_BYTES * logs->config.segment_bytes;
    }
    for (size_t i = 0; i < logs->count; i++) {
        const struct hm_retained_entries *retained =
            &hm_participant_replica(logs->items[i].participant)->retained;
        bytes += 2 * (retained->bytes + hm_retained_count(retained) * ENTRY_OVERHEAD_BYTES);
    }
    return bytes + 2 * HM_SUM(logs->idle, logs->idle_count, idle, idle->bytes);
}

/* If the journal is too large, releases its oldest segment. A rarely written log can pin that
 * segment, and with it all later segments. */
static void release_oldest_segment(struct hm_logs *logs)
{
    uint32_t log;
    if (hm_journal_bytes(logs->journal) <= journal_size_limit(logs) ||
        !hm_journal_is_held(logs->journal, &log)) {
        return;
    }
    struct hm_participant *participant = hm_logs_find(logs, log);
    const struct hm_idle_log *idle = participant ? NULL : find_idle(logs, log);
    if (participant) {
        hm_participant_compact_in_background(participant);
    }
    if (idle) {
        hm_idle_move(idle, logs->journal);
    }
}

void hm_logs_disk_done(struct hm_logs *logs, hm_ms now, enum hm_status status)
{
    report_durable(logs, now, hm_journal_done(logs->journal, status));
    release_oldest_segment(logs);
    free_idle_snapshots(logs);
    bool failed = hm_journal_failed(logs->journal);
    for (size_t i = 0; i < logs->count && failed != logs->failed; i++) {
        struct hm_raft *raft = hm_participant_raft(logs->items[i].participant);
        if (failed) {
            hm_raft_persist_failed(raft, now);
        } else {
            hm_raft_persist_recovered(raft, now);
        }
    }
    logs->failed = failed;
    check_logs(logs);
}

bool hm_logs_side_output(struct hm_logs *logs, struct hm_journal_batch *out)
{
    return logs->journal && hm_journal_side_output(logs->journal, out);
}

bool hm_logs_side_done(struct hm_logs *logs, enum hm_status status)
{
    bool failed = hm_journal_side_done(logs->journal, status);
    release_oldest_segment(logs);
    return failed;
}

bool hm_logs_disk_failed(const struct hm_logs *logs)
{
    return logs->failed;
}

void hm_logs_disk_retry(struct hm_logs *logs)
{
    if (hm_journal_failed(logs->journal)) {
        hm_journal_retry(logs->journal);
    }
}

uint64_t hm_logs_journal_bytes(const struct hm_logs *logs)
{
    return logs->journal ? hm_journal_bytes(logs->journal) : 0;
}
