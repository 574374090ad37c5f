#include "core/log/journal/journal.h"

#include "core/base/hash.h"
#include "core/base/memory.h"
#include "core/log/journal/journal_format.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define RECORD_BODY_MAX UINT32_MAX

/* Capacity that the record buffer keeps; a large batch may have made it larger. */
#define RECORD_KEEP_BYTES (256u << 10)

/* ---- shared by writing and recovery ---- */

struct journal_log *journal_log_of(struct hm_journal *journal, uint32_t log)
{
    struct journal_log *found = HM_FIND(journal->logs, journal->log_count, one, one->log == log);
    if (!found) {
        found = &HM_APPEND(journal->logs, journal->log_count);
        *found = (struct journal_log){.log = log};
    }
    return found;
}

static void truncate_runs(struct journal_log *log, uint64_t first_index)
{
    while (log->run_count && log->runs[log->run_count - 1].first_index >= first_index) {
        log->run_count--;
    }
    /* Truncating past the end has no effect. */
    log->next_index = hm_min(first_index, log->next_index);
}

void journal_run(struct journal_log *log, uint64_t first_index, uint64_t term)
{
    truncate_runs(log, first_index);
    if (log->run_count == 0 || log->runs[log->run_count - 1].term != term) {
        HM_APPEND(log->runs, log->run_count) = (struct journal_run){first_index, term};
    }
    log->next_index = first_index + 1;
}

/* Applies a snapshot to the term runs of a log (Raft paper, section 7). Returns true if the
 * entries are retained. */
static bool keeps_entries(struct journal_log *log, uint64_t last_index, uint64_t last_term)
{
    size_t at = log->run_count;
    while (at > 0 && log->runs[at - 1].first_index > last_index) {
        at--;
    }
    if (at == 0 || last_index >= log->next_index || log->runs[at - 1].term != last_term) {
        log->run_count = 0;
        journal_run(log, last_index, last_term);
        return false;
    }
    HM_REMOVE(log->runs, log->run_count, 0, at - 1);
    return true;
}

struct journal_segment *journal_add_segment(struct hm_journal *journal, uint64_t number,
                                            uint64_t bytes)
{
    struct journal_segment *added = &HM_APPEND(journal->segments, journal->segment_count);
    *added = (struct journal_segment){.number = number, .bytes = bytes};
    return added;
}

void journal_cover(struct journal_segment *segment, uint32_t log, uint64_t last_index)
{
    for (size_t i = 0; i < segment->cover_count; i++) {
        if (segment->covers[i].log == log) {
            segment->covers[i].last_index = hm_max(segment->covers[i].last_index, last_index);
            return;
        }
    }
    HM_APPEND(segment->covers, segment->cover_count) = (struct journal_cover){log, last_index};
}

void journal_segment_name(char name[HM_DISK_FILE_BYTES_MAX], uint64_t number)
{
    /* Without snprintf: this is done for every disk operation. */
    static const char prefix[] = "journal-";
    static const char digits[] = "0123456789abcdef";
    memcpy(name, prefix, sizeof prefix - 1);
    char *at = name + sizeof prefix - 1;
    for (int shift = 60; shift >= 0; shift -= 4) {
        *at++ = digits[number >> shift & 15];
    }
    *at = 0;
}

void journal_snapshot_name(char name[HM_DISK_FILE_BYTES_MAX], uint32_t log)
{
    snprintf(name, HM_DISK_FILE_BYTES_MAX, "snapshot-%08" PRIx32, log);
}

uint32_t journal_record_crc(uint32_t salt, uint64_t segment, struct hm_bytes behind_crc)
{
    uint32_t start = salt & JOURNAL_REUSED ? salt : 0;
    uint8_t number[8];
    for (size_t i = 0; i < sizeof number; i++) {
        number[i] = (uint8_t)(segment >> (8 * i));
    }
    return hm_crc32c(hm_crc32c(start, (struct hm_bytes){number, sizeof number}), behind_crc);
}

/* ---- lifecycle ---- */

struct hm_journal *hm_journal_new(const struct hm_journal_config *config)
{
    struct hm_journal *journal = hm_alloc(1, sizeof *journal);
    journal->config = *config;
    if (journal->config.segment_bytes == 0) {
        journal->config.segment_bytes = HM_JOURNAL_SEGMENT_BYTES;
    }
    journal->config.segment_bytes = JOURNAL_ALIGN(journal->config.segment_bytes);
    journal->sequence = 1;
    journal->reserve = HM_JOURNAL_RESERVE_MAX;
    journal->salt = (uint32_t)hm_hash_id(config->seed, &config->owner) & ~JOURNAL_REUSED;
    return journal;
}

static void pending_fini(struct journal_pending *pending)
{
    hm_buf_fini(&pending->message);
    hm_buf_fini(&pending->snapshot);
}

void hm_journal_free(struct hm_journal *journal)
{
    if (!journal) {
        return;
    }
    HM_FREE_ALL(journal->pending, journal->pending_count, pending, pending_fini(pending));
    HM_FREE_ALL(journal->segments, journal->segment_count, segment, hm_free(segment->covers));
    HM_FREE_ALL(journal->logs, journal->log_count, log, hm_free(log->runs));
    hm_free(journal->maintenance_ops);
    HM_FREE_ALL(journal->sides, journal->side_count, side, hm_buf_fini(&side->content));
    hm_buf_fini(&journal->record);
    hm_buf_fini(&journal->snapshot);
    hm_arena_fini(&journal->arena);
    hm_free(journal);
}

/* ---- writing ---- */

static void pad_record(struct hm_buf *buf, size_t size)
{
    HM_ASSERT(size >= buf->size);
    size_t missing = size - buf->size;
    memset(hm_buf_extend(buf, missing), 0, missing);
}

static void overwrite_u32(struct hm_buf *buf, size_t offset, uint32_t value)
{
    for (size_t i = 0; i < 4; i++) {
        buf->data[offset + i] = (uint8_t)(value >> (8 * i));
    }
}

static void encode_snapshot_file(const struct hm_journal *journal, struct hm_bytes message,
                                 struct hm_buf *out)
{
    hm_buf_reserve(out, JOURNAL_HEADER_BYTES + message.size);
    hm_put_u32(out, 0);
    hm_put_u32(out, JOURNAL_FORMAT);
    hm_put_u64(out, JOURNAL_SNAPSHOT_MAGIC);
    hm_buf_append(out, journal->config.owner.bytes, sizeof journal->config.owner.bytes);
    pad_record(out, JOURNAL_HEADER_BYTES);
    hm_buf_append(out, message.data, message.size);
    overwrite_u32(out, JOURNAL_LENGTH_AT, (uint32_t)message.size);
    overwrite_u32(out, JOURNAL_LENGTH_AT + 4, (uint32_t)((uint64_t)message.size >> 32));
    overwrite_u32(out, 0, hm_crc32c(0, (struct hm_bytes){out->data + 4, out->size - 4}));
}

static void encode_mark(struct hm_buf *out, uint32_t log, uint64_t last_index, uint64_t last_term)
{
    struct hm_message mark =
        HM_MSG(log_snapshot, .log = log, .last_index = last_index, .last_term = last_term);
    hm_message_encode(out, &mark);
}

/* Queues a message under the number of the last write. */
static struct journal_pending *queue_message(struct hm_journal *journal, uint32_t log,
                                             enum hm_message_kind kind)
{
    struct journal_pending *added = &HM_APPEND(journal->pending, journal->pending_count);
    *added = (struct journal_pending){.number = journal->number, .log = log, .kind = kind};
    return added;
}

struct journal_pending *journal_queue_mark(struct hm_journal *journal, uint32_t log,
                                           uint64_t last_index, uint64_t last_term, bool cuts)
{
    struct journal_pending *mark = queue_message(journal, log, HM_MSG_log_snapshot);
    mark->last_index = last_index;
    mark->snapshot_term = last_term;
    encode_mark(&mark->message, log, last_index, last_term);
    if (cuts) {
        struct hm_message cut = HM_MSG(log_append, .log = log, .first_index = last_index + 1);
        hm_message_encode(&mark->message, &cut);
    }
    return mark;
}

/* Drops a log's queued background snapshots, except a snapshot that is being written. */
static void drop_background_snapshots(struct hm_journal *journal, uint32_t log)
{
    for (size_t i = journal->side_count; i > (journal->maintenance == JOURNAL_SNAPSHOT ? 1 : 0);
         i--) {
        if (journal->sides[i - 1].log == log) {
            hm_buf_fini(&journal->sides[i - 1].content);
            HM_REMOVE(journal->sides, journal->side_count, i - 1, 1);
        }
    }
}

static void add_side(struct hm_journal *journal, const struct hm_message *persist,
                     struct hm_bytes encoded)
{
    const struct hm_log_snapshot *snapshot = &persist->log_snapshot;
    drop_background_snapshots(journal, snapshot->log);
    struct journal_side_snapshot *side = &HM_APPEND(journal->sides, journal->side_count);
    *side = (struct journal_side_snapshot){
        .log = snapshot->log, .last_index = snapshot->last_index, .last_term = snapshot->last_term};
    encode_snapshot_file(journal, encoded, &side->content);
}

/* The record holds only the snapshot's index and term. The content goes into a separate file. */
static void write_snapshot(struct hm_journal *journal, const struct hm_message *persist,
                           struct hm_bytes encoded, bool keeps)
{
    const struct hm_log_snapshot *snapshot = &persist->log_snapshot;
    drop_background_snapshots(journal, snapshot->log);
    struct journal_pending *mark = journal_queue_mark(journal, snapshot->log, snapshot->last_index,
                                                      snapshot->last_term, !keeps);
    encode_snapshot_file(journal, encoded, &mark->snapshot);
}

static void write_append(struct hm_journal *journal, const struct hm_message *persist,
                         struct hm_bytes encoded)
{
    const struct hm_log_append *append = &persist->log_append;
    struct journal_log *log = journal_log_of(journal, append->log);
    HM_ASSERT(append->first_index > 0);
    truncate_runs(log, append->first_index);
    for (uint32_t i = 0; i < append->entries_count; i++) {
        journal_run(log, append->first_index + i, append->entries[i].term);
    }
    struct journal_pending *added = queue_message(journal, append->log, HM_MSG_log_append);
    added->last_index = append->entries_count ? log->next_index - 1 : 0;
    hm_buf_append(&added->message, encoded.data, encoded.size);
}

static void write_hard_state(struct hm_journal *journal, const struct hm_message *persist,
                             struct hm_bytes encoded)
{
    struct journal_pending *added =
        queue_message(journal, persist->log_hard_state.log, HM_MSG_log_hard_state);
    added->hard_state = persist->log_hard_state;
    hm_buf_append(&added->message, encoded.data, encoded.size);
}

static void write_forget(struct hm_journal *journal, const struct hm_message *persist)
{
    uint32_t log = persist->log_forget.log;
    drop_background_snapshots(journal, log);
    hm_message_encode(&queue_message(journal, log, HM_MSG_log_forget)->message, persist);
}

void hm_journal_move(struct hm_journal *journal, const struct hm_bytes *moved, size_t count)
{
    HM_ASSERT(count > 0);
    for (size_t i = 0; i < count; i++) {
        struct hm_message message;
        enum hm_status status =
            hm_message_decode_only(moved[i], HM_MSG_log_moved, &journal->arena, &message);
        HM_ASSERT(status == HM_OK);
        const struct hm_log_moved *piece = &message.log_moved;
        struct journal_pending *added = queue_message(journal, piece->log, HM_MSG_log_moved);
        added->last_index = piece->first_index + piece->entries_count - 1;
        added->move = JOURNAL_MOVE | (i == 0 ? JOURNAL_MOVE_FIRST : 0) |
                      (i + 1 == count ? JOURNAL_MOVE_LAST : 0);
        hm_buf_append(&added->message, moved[i].data, moved[i].size);
        hm_arena_clear(&journal->arena);
    }
}

static void write_message(struct hm_journal *journal, const struct hm_message *persist,
                          struct hm_bytes encoded, uint64_t number)
{
    const struct hm_log_snapshot *snapshot =
        persist->kind == HM_MSG_log_snapshot ? &persist->log_snapshot : NULL;
    bool keeps = snapshot && keeps_entries(journal_log_of(journal, snapshot->log),
                                           snapshot->last_index, snapshot->last_term);
    HM_ASSERT(number >= journal->number);
    journal->number = number;
    if (keeps && journal->config.has_side_output) {
        add_side(journal, persist, encoded);
        return;
    }
    switch (persist->kind) {
    case HM_MSG_log_hard_state:
        write_hard_state(journal, persist, encoded);
        break;
    case HM_MSG_log_append:
        write_append(journal, persist, encoded);
        break;
    case HM_MSG_log_snapshot:
        write_snapshot(journal, persist, encoded, keeps);
        break;
    case HM_MSG_log_forget:
        write_forget(journal, persist);
        break;
    default:
        HM_ASSERT(persist->kind == HM_MSG_log_hard_state);
    }
}

void hm_journal_write(struct hm_journal *journal, const struct hm_message *persist, uint64_t number)
{
    HM_LOCAL(hm_buf, encoded);
    hm_message_encode(&encoded, persist);
    write_message(journal, persist, hm_buf_view(&encoded), number);
    journal_check(journal);
}

void hm_journal_write_encoded(struct hm_journal *journal, struct hm_bytes persist, uint64_t number)
{
    struct hm_message message;
    enum hm_status status = hm_message_decode_first(persist, &journal->arena, &message);
    HM_ASSERT(status == HM_OK);
    write_message(journal, &message, persist, number);
    hm_arena_clear(&journal->arena);
    journal_check(journal);
}

/* ---- batches ---- */

static struct hm_disk_op make_segment_op(enum hm_disk_op_kind kind, uint64_t segment,
                                         uint64_t bytes)
{
    struct hm_disk_op op = {.kind = kind, .size = bytes};
    journal_segment_name(op.file, segment);
    return op;
}

static struct hm_disk_op *add_op(struct hm_journal *journal, enum hm_disk_op_kind kind,
                                 uint64_t segment)
{
    HM_ASSERT(journal->op_count < JOURNAL_OPS_MAX);
    struct hm_disk_op *op = &journal->ops[journal->op_count++];
    *op = make_segment_op(kind, segment, 0);
    return op;
}

static struct journal_segment *last_segment(struct hm_journal *journal)
{
    return journal->segment_count ? &journal->segments[journal->segment_count - 1] : NULL;
}

/* Begins the next segment. Its header goes into `record`, and the messages that every segment
 * starts with into `body`. */
static void roll_segment(struct hm_journal *journal, struct hm_buf *body,
                         size_t first_message_bytes)
{
    HM_EACH(journal->logs, journal->log_count, log) {
        if (log->has_hard_state) {
            hm_message_encode(body, &(struct hm_message){.kind = HM_MSG_log_hard_state,
                                                         .log_hard_state = log->hard_state});
        }
        if (log->snapshot_index) {
            encode_mark(body, log->log, log->snapshot_index, log->snapshot_term);
        }
    }
    uint64_t bytes = JOURNAL_HEADER_BYTES + JOURNAL_RECORD_BYTES +
                     JOURNAL_ALIGN((uint64_t)body->size + first_message_bytes);
    bytes = hm_max(bytes, journal->config.segment_bytes);
    const struct journal_segment *before = last_segment(journal);
    uint64_t number = before ? before->number + 1 : 1;
    journal_count_covered(journal); /* all earlier records are durable at this point */
    uint64_t counting = before ? number - journal->segments[journal->covered].number : 0;
    uint32_t salt = journal->salt;
    if (journal->spare && journal->spare_bytes >= bytes) {
        bytes = journal->spare_bytes;
        salt |= journal->spare_reused ? JOURNAL_REUSED : 0;
    } else {
        /* A failed attempt may have left a file with this name, which contains no records. */
        add_op(journal, HM_DISK_REMOVE, number);
        add_op(journal, HM_DISK_ALLOCATE, number)->size = bytes;
    }
    journal->spare = journal->spare_refused = false;
    journal_add_segment(journal, number, bytes)->salt = salt;
    journal->offset = 0;
    struct hm_buf *record = &journal->record;
    hm_put_u64(record, JOURNAL_SEGMENT_MAGIC);
    hm_put_u32(record, JOURNAL_FORMAT);
    hm_put_u32(record, salt);
    hm_buf_append(record, journal->config.owner.bytes, sizeof journal->config.owner.bytes);
    hm_put_u64(record, number);
    hm_put_u64(record, journal->sequence);
    hm_put_u64(record, bytes);
    hm_put_u32(record, (uint32_t)counting);
    HM_ASSERT(record->size == JOURNAL_HEADER_BYTES - 4);
    hm_put_u32(record, hm_crc32c(0, hm_buf_view(record)));
}

static void note_move(struct hm_journal *journal, struct journal_log *log,
                      const struct journal_pending *pending)
{
    journal_cover(last_segment(journal), pending->log, pending->last_index);
    if (pending->move & JOURNAL_MOVE_FIRST) {
        log->moving_to = last_segment(journal)->number;
    }
    log->moved |= (pending->move & JOURNAL_MOVE_LAST) != 0;
}

/* Tracks the state that a record changes, which is repeated at the start of the next segment. */
static void note_pending(struct hm_journal *journal, const struct journal_pending *pending)
{
    struct journal_log *log = journal_log_of(journal, pending->log);
    if (pending->kind == HM_MSG_log_hard_state) {
        log->has_hard_state = true;
        log->hard_state = pending->hard_state;
    } else if (pending->kind == HM_MSG_log_append && pending->last_index) {
        journal_cover(last_segment(journal), pending->log, pending->last_index);
    } else if (pending->kind == HM_MSG_log_moved) {
        note_move(journal, log, pending);
    } else if (pending->kind == HM_MSG_log_snapshot && pending->last_index > log->snapshot_index) {
        log->snapshot_index = pending->last_index;
        log->snapshot_term = pending->snapshot_term;
    } else if (pending->kind == HM_MSG_log_forget) {
        log->has_hard_state = false;
        log->snapshot_index = 0;
        log->forgotten = true;
    }
}

/* Returns true if the message must start a new batch. This applies to every message that touches
 * a snapshot file, because earlier writes must be durable before the file is replaced or
 * removed. */
static bool starts_batch(const struct journal_pending *pending)
{
    return pending->snapshot.size || pending->kind == HM_MSG_log_forget;
}

static bool needs_segment(struct hm_journal *journal)
{
    const struct journal_segment *segment = last_segment(journal);
    uint64_t first = JOURNAL_ALIGN((uint64_t)journal->pending[0].message.size);
    return !segment || journal->offset + JOURNAL_RECORD_BYTES + first > segment->bytes;
}

/* Returns true if the next batch needs a file that the background batch is using. */
static bool waits_for_maintenance(struct hm_journal *journal)
{
    const struct journal_pending *first = &journal->pending[0];
    switch (journal->maintenance) {
    case JOURNAL_ALLOCATE:
    case JOURNAL_REUSE:
        return needs_segment(journal);
    case JOURNAL_SNAPSHOT:
        return starts_batch(first) && journal->sides[0].log == first->log;
    default:
        return false;
    }
}

/* Takes the queued messages that fit one record in one segment. */
static void dequeue_messages(struct hm_journal *journal, uint64_t segment_bytes)
{
    struct hm_buf *record = &journal->record;
    size_t taken = 0;
    for (; taken < journal->pending_count; taken++) {
        struct journal_pending *pending = &journal->pending[taken];
        /* The segment header is aligned, so the record after it is aligned too. */
        uint64_t end =
            journal->offset + JOURNAL_ALIGN((uint64_t)record->size + pending->message.size);
        if (end > segment_bytes || (taken && starts_batch(pending))) {
            break;
        }
        if (pending->kind == HM_MSG_log_snapshot && pending->snapshot.size) {
            hm_buf_fini(&journal->snapshot);
            journal->snapshot = pending->snapshot;
            pending->snapshot = (struct hm_buf){0};
            struct hm_disk_op *op = add_op(journal, HM_DISK_REPLACE, 0);
            journal_snapshot_name(op->file, pending->log);
            op->bytes = hm_buf_view(&journal->snapshot);
        }
        hm_buf_append(record, pending->message.data, pending->message.size);
        journal->flight_number = pending->number;
        note_pending(journal, pending);
        pending_fini(pending);
    }
    HM_ASSERT(taken > 0);
    HM_REMOVE(journal->pending, journal->pending_count, 0, taken);
}

/* Writes an end marker of zeros after the record, because stale bytes in a recycled segment
 * could resemble a record. */
static void mark_end(struct hm_journal *journal, const struct journal_segment *segment)
{
    struct hm_buf *record = &journal->record;
    if (segment->bytes - journal->offset - record->size >= JOURNAL_RECORD_BYTES) {
        pad_record(record, record->size + JOURNAL_RECORD_BYTES);
    }
}

static void prepare_record(struct hm_journal *journal)
{
    HM_LOCAL(hm_buf, repeated);
    size_t first = journal->pending[0].message.size;
    bool forgets = journal->pending[0].kind == HM_MSG_log_forget;
    uint32_t forgotten = journal->pending[0].log;
    struct hm_buf *record = &journal->record;
    hm_buf_reuse(record, RECORD_KEEP_BYTES);
    journal->op_count = 0;
    if (needs_segment(journal)) {
        roll_segment(journal, &repeated, first);
    }
    const struct journal_segment *segment = last_segment(journal);
    size_t at = record->size;
    pad_record(record, at + JOURNAL_RECORD_BYTES);
    hm_buf_append(record, repeated.data, repeated.size);
    dequeue_messages(journal, segment->bytes);

    size_t body = record->size - at - JOURNAL_RECORD_BYTES;
    HM_ASSERT(body <= RECORD_BODY_MAX);
    pad_record(record, at + JOURNAL_RECORD_BYTES + JOURNAL_ALIGN((uint64_t)body));
    overwrite_u32(record, at + 4, (uint32_t)body);
    overwrite_u32(record, at + 8, (uint32_t)journal->sequence);
    overwrite_u32(record, at + 12, (uint32_t)(journal->sequence++ >> 32));
    struct hm_bytes behind_crc = {record->data + at + 4, record->size - at - 4};
    overwrite_u32(record, at, journal_record_crc(segment->salt, segment->number, behind_crc));
    size_t size = record->size;
    if (segment->salt & JOURNAL_REUSED) {
        mark_end(journal, segment);
    }

    struct hm_disk_op *op = add_op(journal, HM_DISK_WRITE, segment->number);
    op->offset = journal->offset;
    op->bytes = hm_buf_view(record);
    add_op(journal, HM_DISK_SYNC, segment->number);
    if (forgets) {
        journal_snapshot_name(add_op(journal, HM_DISK_REMOVE, 0)->file, forgotten);
    }
    journal->offset += size;
}

/* ---- maintenance ---- */

static bool wants_spare(struct hm_journal *journal)
{
    const struct journal_segment *segment = last_segment(journal);
    if (!segment || journal->spare || journal->spare_refused) {
        return false;
    }
    /* Preallocate when the segment is half full, or three quarters full if it would delay a
     * record. */
    uint64_t quarters = journal->pending_count && !journal->config.has_side_output ? 3 : 2;
    return journal->offset > segment->bytes / 4 * quarters;
}

static struct hm_disk_op *room_for_maintenance(struct hm_journal *journal, size_t count)
{
    journal->maintenance_ops =
        hm_resize(journal->maintenance_ops, count, sizeof *journal->maintenance_ops);
    journal->maintenance_count = count;
    return journal->maintenance_ops;
}

static void prepare_segment_removal(struct hm_journal *journal, size_t count)
{
    struct hm_disk_op *ops = room_for_maintenance(journal, count);
    for (size_t i = 0; i < count; i++) {
        ops[i] = make_segment_op(HM_DISK_REMOVE, journal->segments[i].number, 0);
    }
}

static void prepare_spare_segment(struct hm_journal *journal)
{
    struct hm_disk_op *ops = room_for_maintenance(journal, 2);
    uint64_t number = last_segment(journal)->number + 1;
    journal->spare_bytes = journal->config.segment_bytes;
    /* Remove any leftover file first, as roll_segment does. */
    ops[0] = make_segment_op(HM_DISK_REMOVE, number, 0);
    ops[1] = make_segment_op(HM_DISK_ALLOCATE, number, journal->spare_bytes);
}

static void prepare_segment_reuse(struct hm_journal *journal)
{
    struct hm_disk_op *op = room_for_maintenance(journal, 1);
    *op = make_segment_op(HM_DISK_RENAME, journal->segments[0].number, 0);
    journal->spare_bytes = journal->segments[0].bytes;
    journal_segment_name(op->to, last_segment(journal)->number + 1);
}

static void prepare_snapshot_write(struct hm_journal *journal)
{
    const struct journal_side_snapshot *side = &journal->sides[0];
    struct hm_disk_op *op = room_for_maintenance(journal, 1);
    *op = (struct hm_disk_op){.kind = HM_DISK_REPLACE, .bytes = hm_buf_view(&side->content)};
    journal_snapshot_name(op->file, side->log);
}

/* Chooses the next maintenance task. Only durable records determine which segments are needed. A
 * record in flight may be the first of its segment; if it is lost, the earlier segments are
 * still needed and no later segment may exist. Reserve segments can be removed at any time. */
static bool plan_maintenance(struct hm_journal *journal)
{
    bool settled = journal->flight == JOURNAL_IDLE;
    if (settled) {
        journal_count_covered(journal);
    }
    size_t surplus = journal_count_surplus(journal);
    if (settled && journal_can_reuse(journal)) {
        prepare_segment_reuse(journal);
        journal->maintenance = JOURNAL_REUSE;
    } else if (surplus) {
        prepare_segment_removal(journal, surplus);
        journal->maintenance = JOURNAL_REMOVE;
    } else if (settled && wants_spare(journal)) {
        prepare_spare_segment(journal);
        journal->maintenance = JOURNAL_ALLOCATE;
    } else if (journal->side_count) {
        prepare_snapshot_write(journal);
        journal->maintenance = JOURNAL_SNAPSHOT;
    }
    return journal->maintenance != JOURNAL_NOTHING;
}

/* Returns true if a newer snapshot of the same log is queued. */
static bool is_snapshot_superseded(const struct hm_journal *journal)
{
    return HM_FIND(journal->sides + 1, journal->side_count - 1, side,
                   side->log == journal->sides[0].log) != NULL;
}

/* Returns true if a queued message replaces or removes the snapshot of this log. */
static bool is_snapshot_obsolete(const struct hm_journal *journal, uint32_t log)
{
    return HM_FIND(journal->pending, journal->pending_count, pending,
                   pending->log == log && starts_batch(pending)) != NULL;
}

static void snapshot_done(struct hm_journal *journal, enum hm_status status)
{
    struct journal_side_snapshot side = journal->sides[0];
    bool is_useless = is_snapshot_obsolete(journal, side.log);
    if (status != HM_OK && !is_useless && !is_snapshot_superseded(journal)) {
        return;
    }
    HM_REMOVE(journal->sides, journal->side_count, 0, 1);
    hm_buf_fini(&side.content);
    if (is_useless) {
        /* The replacing message is queued. Once the queue is durable, so is every earlier write. */
        journal->pending[journal->pending_count - 1].number = journal->number;
    } else if (status == HM_OK) {
        journal_queue_mark(journal, side.log, side.last_index, side.last_term, false);
    }
}

/* Returns whether something failed that has to be tried again. */
static bool maintenance_done(struct hm_journal *journal, enum hm_status status)
{
    enum journal_maintenance maintenance = journal->maintenance;
    journal->maintenance = JOURNAL_NOTHING;
    switch (maintenance) {
    case JOURNAL_ALLOCATE:
        journal->spare = status == HM_OK;
        journal->spare_refused = status != HM_OK;
        journal->spare_reused = false;
        return false;
    case JOURNAL_REUSE:
        journal->spare = journal->spare_reused = status == HM_OK;
        if (status == HM_OK) {
            journal_drop_segments(journal, 1);
        } else {
            journal->no_reserve = true; /* the file may have either name: remove the reserve */
        }
        return false;
    case JOURNAL_REMOVE:
        if (status == HM_OK) {
            journal_drop_segments(journal, journal->maintenance_count);
            journal->spare_refused = false; /* disk space was freed */
        }
        journal->no_reserve = status != HM_OK; /* the removal may be partial */
        return status != HM_OK;
    case JOURNAL_SNAPSHOT:
        snapshot_done(journal, status);
        journal_release_reserve(journal, status);
        return status != HM_OK;
    case JOURNAL_NOTHING:
        break;
    }
    HM_ASSERT(maintenance != JOURNAL_NOTHING);
    return false;
}

bool hm_journal_side_output(struct hm_journal *journal, struct hm_journal_batch *out)
{
    if (!journal->config.has_side_output || journal->maintenance != JOURNAL_NOTHING ||
        !plan_maintenance(journal)) {
        return false;
    }
    *out = (struct hm_journal_batch){journal->maintenance_ops, journal->maintenance_count};
    return true;
}

bool hm_journal_side_done(struct hm_journal *journal, enum hm_status status)
{
    HM_ASSERT(journal->config.has_side_output && journal->maintenance != JOURNAL_NOTHING);
    bool failed = maintenance_done(journal, status);
    journal_check(journal);
    return failed;
}

/* ---- scheduling ---- */

/* Without config.sides, maintenance batches alternate with record batches. */
static bool is_maintenance_in_flight(const struct hm_journal *journal)
{
    return !journal->config.has_side_output && journal->maintenance != JOURNAL_NOTHING;
}

static bool prepare_batch(struct hm_journal *journal)
{
    if (!journal->config.has_side_output && plan_maintenance(journal)) {
        return true;
    }
    if (journal->flight == JOURNAL_IDLE && journal->pending_count &&
        !waits_for_maintenance(journal)) {
        prepare_record(journal);
        journal->flight = JOURNAL_RECORDS;
    }
    return journal->flight == JOURNAL_RECORDS;
}

bool hm_journal_output(struct hm_journal *journal, struct hm_journal_batch *out)
{
    if (journal->out || journal->failed || !prepare_batch(journal)) {
        return false;
    }
    HM_ASSERT(journal->flight == JOURNAL_RECORDS || is_maintenance_in_flight(journal));
    journal->out = true;
    *out = is_maintenance_in_flight(journal)
               ? (struct hm_journal_batch){journal->maintenance_ops, journal->maintenance_count}
               : (struct hm_journal_batch){journal->ops, journal->op_count};
    return true;
}

uint64_t hm_journal_snapshot_index(const struct hm_journal *journal, uint32_t log)
{
    const struct journal_log *found =
        HM_FIND(journal->logs, journal->log_count, known, known->log == log);
    return found ? found->durable_snapshot_index : 0;
}

static void records_done(struct hm_journal *journal)
{
    journal->durable = journal->flight_number;
    HM_EACH(journal->logs, journal->log_count, log) {
        log->durable_snapshot_index = log->snapshot_index;
        if (log->moved) {
            log->held_from = log->moving_to;
        }
        log->moved = false;
    }
    hm_buf_fini(&journal->snapshot);
}

uint64_t hm_journal_done(struct hm_journal *journal, enum hm_status status)
{
    HM_ASSERT(journal->out);
    journal->out = false;
    if (is_maintenance_in_flight(journal)) {
        bool failed = maintenance_done(journal, status);
        /* If a record failed before, hm_journal_retry has to write it. */
        journal->failed = failed || journal->flight == JOURNAL_RECORDS;
    } else if (status != HM_OK) {
        journal_release_reserve(journal, status);
        journal->failed = true;
    } else {
        records_done(journal);
        journal->flight = JOURNAL_IDLE;
    }
    journal_check(journal);
    return journal->durable;
}

bool hm_journal_failed(const struct hm_journal *journal)
{
    return journal->failed;
}

void hm_journal_retry(struct hm_journal *journal)
{
    journal->failed = journal->spare_refused = false;
}

bool hm_journal_is_forgotten(const struct hm_journal *journal, uint32_t log)
{
    return HM_FIND(journal->logs, journal->log_count, one, one->log == log && one->forgotten) ||
           HM_FIND(journal->pending, journal->pending_count, pending,
                   pending->log == log && pending->kind == HM_MSG_log_forget);
}
