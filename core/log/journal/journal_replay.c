#include "core/log/journal/journal_replay.h"

#include "core/log/journal/journal_format.h"

#include <inttypes.h>

#define EMITTED_ENTRIES_MAX 1024u /* maximum number of entries in one log_append */

/* Notes that entries are missing; only the first gap is described. */
#define NOTE_GAP(replay, ...) \
    ((replay)->damage.size ? (void)0 : hm_buf_printf(&(replay)->damage, __VA_ARGS__))

static bool holds_entry(const struct journal_replay *replay, uint64_t index, uint64_t term)
{
    return index > replay->base && index - replay->base <= replay->count &&
           replay->entries[index - replay->base - 1].term == term;
}

static uint64_t covered_by(const struct journal_replay *replay)
{
    return replay->has_snapshot ? replay->snapshot.last_index : 0;
}

/* Adds an entry. If the snapshot covers it only its term is needed. */
static void replay_entry(struct journal_replay *replay, const struct hm_entry *entry)
{
    struct hm_entry *added = &HM_APPEND(replay->entries, replay->count);
    *added = *entry;
    added->body = (struct hm_bytes){0};
    if (entry->body.size && replay->base + replay->count > covered_by(replay)) {
        added->body = hm_bytes_copy(entry->body);
    }
}

/* Drops all entries but the first `count`. */
static void drop_entries(struct journal_replay *replay, size_t count)
{
    while (replay->count > count) {
        hm_bytes_free(replay->entries[--replay->count].body);
    }
}

enum hm_status journal_replay_append(struct journal_replay *replay,
                                     const struct journal_position *position,
                                     const struct hm_log_append *append)
{
    uint64_t covered = covered_by(replay);
    uint64_t next = replay->base + replay->count + 1;
    if (append->first_index == 0 || append->first_index > UINT64_MAX / 2) {
        hm_buf_printf(position->error, "%s at byte %" PRIu64 ": entries have an invalid index",
                      position->file, position->offset);
        return HM_DAMAGED;
    }
    if (append->entries_count == 0 && append->first_index >= next) {
        return HM_OK; /* there are no entries to cut */
    }
    /* Entries may be missing if they were in a removed segment and the snapshot covers them. */
    if (append->first_index > next && append->first_index > covered + 1) {
        NOTE_GAP(replay,
                 "%s at byte %" PRIu64 ": the preceding entries %" PRIu64 " to %" PRIu64
                 " of log %" PRIu32 " are missing",
                 position->file, position->offset, next, append->first_index - 1, append->log);
        return HM_OK;
    }
    if (append->first_index > next || append->first_index <= replay->base) {
        drop_entries(replay, 0);
        replay->base = append->first_index - 1;
    }
    drop_entries(replay, (size_t)(append->first_index - 1 - replay->base));
    for (uint32_t i = 0; i < append->entries_count; i++) {
        replay_entry(replay, &append->entries[i]);
    }
    return HM_OK;
}

/* Matching entries do not truncate the log, because a crash may have interrupted the move. The
 * first piece of a move directly follows the snapshot, so there is no gap even if the older
 * segments were removed. */
enum hm_status journal_replay_moved(struct journal_replay *replay,
                                    const struct journal_position *position,
                                    const struct hm_log_moved *moved)
{
    uint64_t covered = covered_by(replay);
    if (moved->first_index == 0 || moved->first_index > UINT64_MAX / 2) {
        hm_buf_printf(position->error,
                      "%s at byte %" PRIu64 ": moved entries have an invalid index", position->file,
                      position->offset);
        return HM_DAMAGED;
    }
    if (moved->first_index <= covered + 1) {
        hm_buf_clear(&replay->damage);
    } else if (moved->first_index > replay->base + replay->count + 1) {
        NOTE_GAP(replay,
                 "%s at byte %" PRIu64 ": moved entries of log %" PRIu32 " before %" PRIu64
                 " are missing",
                 position->file, position->offset, moved->log, moved->first_index);
        return HM_OK;
    }
    if (moved->first_index > replay->base + replay->count + 1) {
        drop_entries(replay, 0);
        replay->base = moved->first_index - 1;
    }
    for (uint32_t i = 0; i < moved->entries_count; i++) {
        uint64_t index = moved->first_index + i;
        if (index <= replay->base || holds_entry(replay, index, moved->entries[i].term)) {
            continue;
        }
        drop_entries(replay, (size_t)(index - 1 - replay->base));
        replay_entry(replay, &moved->entries[i]);
    }
    return HM_OK;
}

void journal_replay_mark(struct journal_replay *replay, const struct journal_position *position,
                         const struct hm_log_snapshot *mark)
{
    if (mark->last_index <= replay->mark) {
        return;
    }
    if (!replay->has_snapshot || replay->snapshot.last_index < mark->last_index) {
        char name[HM_DISK_FILE_BYTES_MAX];
        journal_snapshot_name(name, mark->log);
        NOTE_GAP(replay,
                 "%s at byte %" PRIu64 " refers to a snapshot at log index %" PRIu64
                 ", but %s is %s",
                 position->file, position->offset, mark->last_index, name,
                 replay->has_snapshot ? "older" : "missing");
        return;
    }
    replay->mark = mark->last_index;
    replay->mark_term = mark->last_term;
}

bool journal_replay_follow(struct journal_replay *replay)
{
    const struct hm_log_snapshot *snapshot = &replay->snapshot;
    bool keeps = holds_entry(replay, snapshot->last_index, snapshot->last_term);
    if (!keeps) {
        drop_entries(replay, 0);
        replay->base = snapshot->last_index;
    }
    return keeps;
}

static void emit_entries(struct journal_replay *replay, hm_journal_restore *restore, void *context)
{
    uint64_t from = replay->has_snapshot ? replay->snapshot.last_index : 0;
    HM_ASSERT(replay->base <= from);
    size_t skip = (size_t)(from - replay->base);
    while (skip < replay->count) {
        size_t left = replay->count - skip;
        uint32_t count = left < EMITTED_ENTRIES_MAX ? (uint32_t)left : EMITTED_ENTRIES_MAX;
        struct hm_message append =
            HM_MSG(log_append, .log = replay->log, .first_index = replay->base + skip + 1,
                   .entries = replay->entries + skip, .entries_count = count);
        restore(context, &append);
        for (size_t end = skip + count; skip < end; skip++) {
            hm_bytes_free(replay->entries[skip].body);
            replay->entries[skip].body = (struct hm_bytes){0};
        }
    }
}

void journal_replay_emit(struct journal_replay *replay, hm_journal_restore *restore, void *context)
{
    if (replay->forgotten) {
        return;
    }
    if (replay->has_hard_state) {
        restore(context, &(struct hm_message){.kind = HM_MSG_log_hard_state,
                                              .log_hard_state = replay->hard_state});
    }
    if (replay->has_snapshot) {
        restore(context, &(struct hm_message){.kind = HM_MSG_log_snapshot,
                                              .log_snapshot = replay->snapshot});
    }
    emit_entries(replay, restore, context);
}

void journal_replay_fini(struct journal_replay *replay)
{
    drop_entries(replay, 0);
    hm_free(replay->entries);
    hm_buf_fini(&replay->damage);
}
