/* Recovery of the journal: reads the segments and snapshots of a directory, and restores logs. */
#include "core/base/hash.h"
#include "core/base/memory.h"
#include "core/log/journal/journal.h"
#include "core/log/journal/journal_format.h"
#include "core/log/journal/journal_replay.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

struct found_segment {
    uint64_t number;
    const struct hm_disk_file *file;
    struct hm_bytes content; /* while the segment is read; owned if the file has a source */
    uint32_t salt;           /* salt of the record checksums */
    bool blank;              /* the file contains only zeros */
    bool renamed;            /* renamed to be the next segment, and not written to since */
};

struct recovery {
    struct hm_journal *journal;
    struct hm_arena arena;          /* for decoded snapshots */
    struct hm_arena record;         /* for the record being replayed */
    struct found_segment *segments; /* sorted by segment number */
    size_t segment_count;
    size_t first; /* the oldest segment that is read; those before it are in reserve */
    struct journal_replay *replays;
    size_t replay_count;
    uint64_t offset; /* end of the last valid record in the last segment */
    struct hm_buf *error;
    struct hm_buf *report;
};

#define DAMAGED(recovery, ...) (hm_buf_printf((recovery)->error, __VA_ARGS__), HM_DAMAGED)

static enum hm_status refuse_format(struct recovery *recovery, const char *file, uint32_t format)
{
    hm_buf_printf(recovery->error,
                  "%s has format %" PRIu32 ", but this release reads format %u; run the newer "
                  "release that wrote the file, or a later release",
                  file, format, JOURNAL_FORMAT);
    return HM_WRONG_FEATURE;
}

static struct journal_replay *replay_of(struct recovery *recovery, uint32_t log)
{
    for (size_t i = 0; i < recovery->replay_count; i++) {
        if (recovery->replays[i].log == log) {
            return &recovery->replays[i];
        }
    }
    struct journal_replay *added = &HM_APPEND(recovery->replays, recovery->replay_count);
    *added = (struct journal_replay){.log = log};
    return added;
}

/* ---- files ---- */

/* Parses a name that consists of `prefix` and exactly `digits` lowercase hex digits. */
static bool parse_name(const char *name, const char *prefix, size_t digits, uint64_t *out)
{
    size_t start = strlen(prefix);
    if (strncmp(name, prefix, start) != 0 || strlen(name) != start + digits ||
        strspn(name + start, "0123456789abcdef") != digits) {
        return false;
    }
    *out = strtoull(name + start, NULL, 16);
    return true;
}

static bool is_blank(struct hm_bytes bytes)
{
    return bytes.size == 0 ||
           (bytes.data[0] == 0 && memcmp(bytes.data, bytes.data + 1, bytes.size - 1) == 0);
}

static int by_number(const void *a, const void *b)
{
    uint64_t left = ((const struct found_segment *)a)->number;
    uint64_t right = ((const struct found_segment *)b)->number;
    return left < right ? -1 : left > right;
}

/* Reads the first `size` bytes of a file. Release the result with free_content. */
static enum hm_status read_content(struct recovery *recovery, const struct hm_disk_file *file,
                                   size_t size, struct hm_bytes *out)
{
    if (!file->source) {
        *out = (struct hm_bytes){file->content.data, size};
        return HM_OK;
    }
    uint8_t *into = hm_resize(NULL, size, 1);
    enum hm_status status =
        file->source->read(file->source->context, file->name, into, size, recovery->error);
    if (status != HM_OK) {
        hm_free(into);
        return status;
    }
    *out = (struct hm_bytes){into, size};
    return HM_OK;
}

static void free_content(const struct hm_disk_file *file, struct hm_bytes content)
{
    if (file->source) {
        hm_bytes_free(content);
    }
}

static enum hm_status open_segment(struct recovery *recovery, struct found_segment *segment)
{
    if (segment->content.data) {
        return HM_OK;
    }
    enum hm_status status =
        read_content(recovery, segment->file, segment->file->content.size, &segment->content);
    segment->blank = status == HM_OK && is_blank(segment->content);
    return status;
}

static void close_segment(struct found_segment *segment)
{
    free_content(segment->file, segment->content);
    segment->content = (struct hm_bytes){0};
}

struct header {
    uint32_t format;
    uint32_t salt;
    struct hm_id owner;
    uint64_t number;
    uint64_t first_sequence;
    uint64_t bytes;           /* file size at allocation */
    uint32_t needed_segments; /* number of earlier segments still needed; 0 if unknown */
};

/* Returns false if there is no valid header. */
static bool get_header(struct hm_bytes all, struct header *out)
{
    struct hm_reader in = hm_reader_of(all);
    uint64_t magic = hm_get_u64(&in);
    out->format = hm_get_u32(&in);
    out->salt = hm_get_u32(&in);
    struct hm_bytes owner = hm_get_bytes(&in, sizeof out->owner.bytes);
    out->number = hm_get_u64(&in);
    out->first_sequence = hm_get_u64(&in);
    out->bytes = hm_get_u64(&in);
    out->needed_segments = hm_get_u32(&in);
    uint32_t crc = hm_get_u32(&in);
    if (in.bad || magic != JOURNAL_SEGMENT_MAGIC ||
        crc != hm_crc32c(0, (struct hm_bytes){all.data, JOURNAL_HEADER_BYTES - 4})) {
        return false;
    }
    memcpy(out->owner.bytes, owner.data, sizeof out->owner.bytes);
    return true;
}

static bool is_renamed(const struct recovery *recovery, const struct found_segment *segment)
{
    struct header header;
    return get_header(segment->content, &header) && header.format == JOURNAL_FORMAT &&
           header.number < segment->number &&
           hm_id_equal(&header.owner, &recovery->journal->config.owner);
}

static enum hm_status check_owner(struct recovery *recovery, const char *file,
                                  const struct hm_id *owner)
{
    char theirs[HM_ID_TEXT_BYTES];
    char ours[HM_ID_TEXT_BYTES];
    if (hm_id_equal(owner, &recovery->journal->config.owner)) {
        return HM_OK;
    }
    hm_buf_printf(
        recovery->error,
        "%s belongs to node %s, but this is node %s: the directory contains another node's data",
        file, hm_id_format(owner, theirs), hm_id_format(&recovery->journal->config.owner, ours));
    return HM_DENIED;
}

static enum hm_status read_snapshot(struct recovery *recovery, const struct hm_disk_file *file,
                                    uint32_t log)
{
    struct hm_bytes all = file->content;
    struct hm_reader in = hm_reader_of(all);
    uint32_t crc = hm_get_u32(&in);
    uint32_t format = hm_get_u32(&in);
    uint64_t magic = hm_get_u64(&in);
    struct hm_id owner = {{0}};
    struct hm_bytes id = hm_get_bytes(&in, sizeof owner.bytes);
    uint64_t length = hm_get_u64(&in);
    hm_get_bytes(&in, JOURNAL_HEADER_BYTES - 40);
    if (in.bad || magic != JOURNAL_SNAPSHOT_MAGIC || length != hm_reader_left(&in) ||
        crc != hm_crc32c(0, (struct hm_bytes){all.data + 4, all.size - 4})) {
        return DAMAGED(recovery, "%s is corrupt: checksum mismatch in the %zu bytes from byte 0",
                       file->name, all.size);
    }
    if (format != JOURNAL_FORMAT) {
        return refuse_format(recovery, file->name, format);
    }
    memcpy(owner.bytes, id.data, sizeof owner.bytes);
    enum hm_status status = check_owner(recovery, file->name, &owner);
    if (status != HM_OK) {
        return status;
    }
    struct hm_message message;
    struct hm_bytes body = hm_get_bytes(&in, (size_t)length);
    if (hm_message_decode_only(body, HM_MSG_log_snapshot, &recovery->arena, &message) != HM_OK ||
        message.log_snapshot.log != log) {
        return DAMAGED(recovery, "%s at byte %u: not a snapshot of log %" PRIu32, file->name,
                       JOURNAL_HEADER_BYTES, log);
    }
    struct journal_replay *replay = replay_of(recovery, log);
    replay->has_snapshot = true;
    replay->snapshot = message.log_snapshot;
    return HM_OK;
}

enum hm_status hm_journal_read_snapshot(const struct hm_disk_source *source, uint32_t log,
                                        struct hm_bytes *out)
{
    char name[HM_DISK_FILE_BYTES_MAX];
    uint8_t header[JOURNAL_HEADER_BYTES];
    HM_LOCAL(hm_buf, error);
    journal_snapshot_name(name, log);
    bool ok = source->read(source->context, name, header, sizeof header, &error) == HM_OK;
    struct hm_reader in = hm_reader_of((struct hm_bytes){header, sizeof header});
    uint32_t crc = hm_get_u32(&in);
    hm_get_bytes(&in, JOURNAL_LENGTH_AT - 4);
    uint64_t length = hm_get_u64(&in);
    if (!ok || length > HM_WIRE_STORED_BYTES_MAX) {
        return ok ? HM_DAMAGED : HM_IO;
    }
    size_t size = JOURNAL_HEADER_BYTES + (size_t)length;
    uint8_t *file = hm_resize(NULL, size, 1);
    enum hm_status status = HM_OK;
    if (source->read(source->context, name, file, size, &error) != HM_OK) {
        status = HM_IO;
    } else if (hm_crc32c(0, (struct hm_bytes){file + 4, size - 4}) != crc) {
        status = HM_DAMAGED;
    }
    if (status != HM_OK) {
        hm_free(file);
        return status;
    }
    memmove(file, file + JOURNAL_HEADER_BYTES, (size_t)length);
    *out = (struct hm_bytes){file, (size_t)length};
    return HM_OK;
}

/* Finds the oldest segment to read, from the count of needed segments in the last valid header.
 * That header was written only after the records that made older segments obsolete were durable,
 * so the count is correct even if no record follows the header. */
static enum hm_status find_first(struct recovery *recovery)
{
    const struct found_segment *last = &recovery->segments[recovery->segment_count - 1];
    struct header header;
    for (size_t i = 0; i < 2 && i < recovery->segment_count; i++) {
        const struct found_segment *segment = last - i;
        struct hm_bytes content;
        size_t size = segment->file->content.size;
        enum hm_status status =
            read_content(recovery, segment->file,
                         size < JOURNAL_HEADER_BYTES ? size : JOURNAL_HEADER_BYTES, &content);
        if (status != HM_OK) {
            return status;
        }
        bool is_valid = get_header(content, &header) && header.format == JOURNAL_FORMAT &&
                        header.number == segment->number && header.needed_segments &&
                        hm_id_equal(&header.owner, &recovery->journal->config.owner);
        free_content(segment->file, content);
        if (is_valid) {
            while (header.number - recovery->segments[recovery->first].number >
                   header.needed_segments) {
                recovery->first++;
            }
            return HM_OK;
        }
    }
    return HM_OK;
}

/* Finds the journal's files, sorts the segments, checks for gaps, and determines whether the
 * last segment is a spare. */
static enum hm_status find_files(struct recovery *recovery, const struct hm_disk_file *files,
                                 size_t count)
{
    for (size_t i = 0; i < count; i++) {
        uint64_t number;
        if (parse_name(files[i].name, "journal-", 16, &number)) {
            HM_APPEND(recovery->segments, recovery->segment_count) =
                (struct found_segment){.number = number, .file = &files[i]};
        } else if (parse_name(files[i].name, "snapshot-", 8, &number)) {
            enum hm_status status = read_snapshot(recovery, &files[i], (uint32_t)number);
            if (status != HM_OK) {
                return status;
            }
        }
    }
    if (recovery->segment_count == 0) {
        return recovery->replay_count == 0
                   ? HM_OK
                   : DAMAGED(recovery, "found a snapshot of log %" PRIu32 " but no journal segment",
                             recovery->replays[0].log);
    }
    HM_SORT(recovery->segments, recovery->segment_count, by_number);
    enum hm_status status = find_first(recovery);
    for (size_t i = 1; i < recovery->segment_count && status == HM_OK; i++) {
        const struct found_segment *segment = &recovery->segments[i];
        if (segment->number != segment[-1].number + 1) {
            char missing[HM_DISK_FILE_BYTES_MAX];
            journal_segment_name(missing, segment[-1].number + 1);
            status = DAMAGED(recovery, "%s is missing between %s and %s", missing,
                             segment[-1].file->name, segment->file->name);
        }
    }
    struct found_segment *last = &recovery->segments[recovery->segment_count - 1];
    if (status == HM_OK) {
        status = open_segment(recovery, last);
    }
    last->renamed = status == HM_OK && recovery->segment_count > 1 && is_renamed(recovery, last);
    return status;
}

/* ---- records ---- */

struct record {
    uint64_t sequence;
    struct hm_bytes body;
    uint64_t end;
};

static bool read_record(const struct found_segment *segment, uint64_t offset, struct record *out)
{
    struct hm_bytes all = segment->content;
    if (offset > all.size || all.size - offset < JOURNAL_RECORD_BYTES) {
        return false;
    }
    struct hm_reader in = hm_reader_of((struct hm_bytes){all.data + offset, all.size - offset});
    uint32_t crc = hm_get_u32(&in);
    uint32_t length = hm_get_u32(&in);
    uint64_t sequence = hm_get_u64(&in);
    uint64_t padded = JOURNAL_ALIGN((uint64_t)length);
    if (length == 0 || sequence == 0 || padded > hm_reader_left(&in)) {
        return false;
    }
    struct hm_bytes behind_crc = {all.data + offset + 4,
                                  (size_t)(JOURNAL_RECORD_BYTES - 4 + padded)};
    if (crc != journal_record_crc(segment->salt, segment->number, behind_crc)) {
        return false;
    }
    *out = (struct record){sequence, {in.at, length}, offset + JOURNAL_RECORD_BYTES + padded};
    return true;
}

/* Limit on the bytes checksummed in the search for a later record, as a multiple of the segment
 * size. */
#define SEARCH_FACTOR 8u

/* Like hm_get_u64, but compiles to a single load. Recovery calls it at every offset of a
 * segment. */
static uint64_t number_at(const uint8_t *at)
{
    return (uint64_t)at[0] | (uint64_t)at[1] << 8 | (uint64_t)at[2] << 16 | (uint64_t)at[3] << 24 |
           (uint64_t)at[4] << 32 | (uint64_t)at[5] << 40 | (uint64_t)at[6] << 48 |
           (uint64_t)at[7] << 56;
}

/* Returns true if a valid record with a sequence number above `sequence` exists after `offset`.
 * The search is bounded, because a client may have written log data that resembles records. */
static bool has_later_record(const struct found_segment *segment, uint64_t offset,
                             uint64_t sequence, uint64_t *where)
{
    struct record record;
    struct hm_bytes all = segment->content;
    uint64_t max_records = all.size / JOURNAL_RECORD_BYTES; /* records that fit in the segment */
    uint64_t budget = SEARCH_FACTOR * all.size;
    for (uint64_t at = offset; at + JOURNAL_RECORD_BYTES < all.size; at += 8) {
        uint64_t length = number_at(all.data + at) >> 32;
        uint64_t found = number_at(all.data + at + 8);
        if (found <= sequence || found - sequence > max_records || length > all.size - at) {
            continue;
        }
        if (length > budget) {
            return false;
        }
        budget -= length;
        if (read_record(segment, at, &record)) {
            *where = at;
            return true;
        }
    }
    return false;
}

/* Like has_later_record, for a segment with an invalid header and therefore a guessed salt. */
static bool has_record(const struct recovery *recovery, const struct found_segment *segment,
                       uint32_t salt)
{
    uint64_t where;
    struct found_segment salted = *segment;
    salted.salt = salt;
    return has_later_record(&salted, JOURNAL_HEADER_BYTES, recovery->journal->sequence, &where);
}

static enum hm_status replay_record(struct recovery *recovery, const struct found_segment *segment,
                                    uint64_t offset, struct hm_bytes body)
{
    struct hm_reader in = hm_reader_of(body);
    struct journal_position position = {segment->file->name, offset, recovery->error};
    while (hm_reader_left(&in)) {
        struct hm_message message;
        hm_arena_clear(&recovery->record);
        enum hm_status status = hm_message_decode(&in, &recovery->record, &message);
        if (status == HM_OK && message.kind == HM_MSG_log_hard_state) {
            struct journal_replay *replay = replay_of(recovery, message.log_hard_state.log);
            replay->has_hard_state = true;
            replay->hard_state = message.log_hard_state;
        } else if (status == HM_OK && message.kind == HM_MSG_log_append) {
            const struct hm_log_append *append = &message.log_append;
            status = journal_replay_append(replay_of(recovery, append->log), &position, append);
        } else if (status == HM_OK && message.kind == HM_MSG_log_moved) {
            const struct hm_log_moved *moved = &message.log_moved;
            status = journal_replay_moved(replay_of(recovery, moved->log), &position, moved);
        } else if (status == HM_OK && message.kind == HM_MSG_log_snapshot) {
            const struct hm_log_snapshot *mark = &message.log_snapshot;
            journal_replay_mark(replay_of(recovery, mark->log), &position, mark);
        } else if (status == HM_OK && message.kind == HM_MSG_log_forget) {
            struct journal_replay *replay = replay_of(recovery, message.log_forget.log);
            replay->forgotten = true;
        } else {
            return DAMAGED(recovery, "%s at byte %" PRIu64 ": this release cannot read the record",
                           segment->file->name, offset);
        }
        if (status != HM_OK) {
            return status;
        }
        struct journal_segment *covers =
            &recovery->journal->segments[recovery->journal->segment_count - 1];
        if (message.kind == HM_MSG_log_append && message.log_append.entries_count) {
            journal_cover(covers, message.log_append.log,
                          message.log_append.first_index + message.log_append.entries_count - 1);
        } else if (message.kind == HM_MSG_log_moved && message.log_moved.entries_count) {
            journal_cover(covers, message.log_moved.log,
                          message.log_moved.first_index + message.log_moved.entries_count - 1);
        }
    }
    return HM_OK;
}

/* ---- segments ---- */

/* Returns HM_NOT_FOUND if there is no valid header. */
static enum hm_status read_header(struct recovery *recovery, struct found_segment *segment,
                                  struct header *header)
{
    if (!get_header(segment->content, header)) {
        return HM_NOT_FOUND;
    }
    if (header->format != JOURNAL_FORMAT) {
        return refuse_format(recovery, segment->file->name, header->format);
    }
    if (header->number != segment->number) {
        return DAMAGED(recovery,
                       "%s was renamed: its header (byte 32) identifies it as journal-%016" PRIx64,
                       segment->file->name, header->number);
    }
    segment->salt = header->salt;
    if (header->salt & ~JOURNAL_REUSED) {
        recovery->journal->salt = header->salt & ~JOURNAL_REUSED;
    }
    return check_owner(recovery, segment->file->name, &header->owner);
}

static bool is_spare(const struct found_segment *segment)
{
    return segment->blank || segment->renamed;
}

/* Returns true for the last segment that was written to. A spare segment may follow it. */
static bool is_last(const struct recovery *recovery, size_t at)
{
    size_t behind = recovery->segment_count - at - 1;
    return behind == 0 || (behind == 1 && is_spare(&recovery->segments[at + 1]));
}

/* Returns true if the tail is the remainder of a torn record. In a recycled segment, only the
 * end marker after the last record is expected to be zero. */
static bool is_torn(const struct found_segment *segment, struct hm_bytes tail)
{
    if (segment->salt & JOURNAL_REUSED) {
        tail.size = tail.size < JOURNAL_RECORD_BYTES ? 0 : JOURNAL_RECORD_BYTES;
    }
    return !is_blank(tail);
}

static enum hm_status cut_tail(struct recovery *recovery, const struct found_segment *segment,
                               uint64_t offset, uint64_t sequence)
{
    struct hm_bytes all = segment->content;
    uint64_t later;
    if (has_later_record(segment, offset, sequence, &later)) {
        return DAMAGED(recovery,
                       "%s is corrupt at byte %" PRIu64 ": a valid record follows at byte %" PRIu64,
                       segment->file->name, offset, later);
    }
    struct hm_bytes tail = {all.data + offset, (size_t)(all.size - offset)};
    if (is_torn(segment, tail)) {
        hm_buf_printf(recovery->report,
                      "%s: discarded a torn tail (incomplete write) from byte %" PRIu64,
                      segment->file->name, offset);
    }
    return HM_OK;
}

static enum hm_status read_records(struct recovery *recovery, size_t at)
{
    struct hm_journal *journal = recovery->journal;
    const struct found_segment *segment = &recovery->segments[at];
    uint64_t offset = JOURNAL_HEADER_BYTES;
    struct record record;
    while (read_record(segment, offset, &record) && record.sequence == journal->sequence) {
        enum hm_status status = replay_record(recovery, segment, offset, record.body);
        if (status != HM_OK) {
            return status;
        }
        journal->sequence++;
        offset = record.end;
    }
    recovery->offset = offset;
    return HM_OK;
}

/* Handles a segment without a valid header: either its first batch was torn, or it is corrupt. */
static enum hm_status handle_missing_header(struct recovery *recovery, size_t at)
{
    const struct found_segment *segment = &recovery->segments[at];
    bool may_be_torn = is_last(recovery, at) && (at > 0 || segment->number == 1);
    if (!may_be_torn || has_record(recovery, segment, 0) ||
        has_record(recovery, segment, recovery->journal->salt | JOURNAL_REUSED)) {
        return DAMAGED(recovery, "%s is corrupt at byte 0: header checksum mismatch",
                       segment->file->name);
    }
    hm_buf_printf(recovery->report, "%s: discarded a torn tail (incomplete write) from byte 0",
                  segment->file->name);
    return HM_OK;
}

/* Checks a segment that was renamed for recycling. Its header and first record may be torn, but
 * no later record may exist. An apparent record without the salt is stale client data. */
static enum hm_status check_renamed_segment(struct recovery *recovery,
                                            const struct found_segment *segment)
{
    if (has_record(recovery, segment, recovery->journal->salt | JOURNAL_REUSED)) {
        return DAMAGED(recovery, "%s is corrupt at byte 0: the header is older than the records",
                       segment->file->name);
    }
    return HM_OK;
}

/* Drops a segment whose first record was torn: it lacks the messages that every segment starts
 * with. */
static enum hm_status forget_segment(struct recovery *recovery, size_t at, uint64_t offset)
{
    struct hm_journal *journal = recovery->journal;
    const struct found_segment *segment = &recovery->segments[at];
    if (at == 0 && segment->number != 1) {
        return DAMAGED(recovery, "%s is corrupt at byte %u: the first record is invalid",
                       segment->file->name, JOURNAL_HEADER_BYTES);
    }
    hm_free(journal->segments[--journal->segment_count].covers);
    recovery->offset = offset;
    return HM_OK;
}

static enum hm_status read_segment(struct recovery *recovery, size_t at)
{
    struct hm_journal *journal = recovery->journal;
    struct found_segment *segment = &recovery->segments[at];
    uint64_t size = segment->content.size;
    struct header header;
    if (segment->blank && at + 1 < recovery->segment_count) {
        return DAMAGED(recovery, "%s is corrupt at byte 0: the header contains only zeros",
                       segment->file->name);
    }
    if (segment->blank && (at > 0 || segment->number == 1)) {
        return HM_OK;
    }
    if (segment->renamed) {
        return check_renamed_segment(recovery, segment);
    }
    enum hm_status status = read_header(recovery, segment, &header);
    if (status == HM_NOT_FOUND) {
        return handle_missing_header(recovery, at);
    }
    if (status != HM_OK) {
        return status;
    }
    if (at > recovery->first && header.first_sequence != journal->sequence) {
        return DAMAGED(
            recovery,
            "%s is corrupt at byte %" PRIu64 ": records %" PRIu64 " to %" PRIu64 " are missing",
            segment[-1].file->name, recovery->offset, journal->sequence, header.first_sequence - 1);
    }
    uint64_t offset_before = recovery->offset;
    journal->sequence = header.first_sequence;
    journal_add_segment(journal, segment->number, size)->salt = header.salt;
    status = read_records(recovery, at);
    if (status != HM_OK || !is_last(recovery, at)) {
        return status; /* the next segment's first sequence number reveals missing records */
    }
    if (size < header.bytes) {
        hm_buf_printf(recovery->report, "%s: truncated at byte %" PRIu64 " of %" PRIu64 "; ",
                      segment->file->name, size, header.bytes);
    }
    status = cut_tail(recovery, segment, recovery->offset, journal->sequence);
    return status == HM_OK && journal->sequence == header.first_sequence
               ? forget_segment(recovery, at, offset_before)
               : status;
}

/* Reserve segments may have any content, so they are counted but not read. */
static enum hm_status read_segments(struct recovery *recovery)
{
    struct hm_journal *journal = recovery->journal;
    enum hm_status status = HM_OK;
    HM_EACH(recovery->segments, recovery->first, segment) {
        journal_add_segment(journal, segment->number, segment->file->content.size);
        journal->covered++;
    }
    for (size_t i = recovery->first; i < recovery->segment_count && status == HM_OK; i++) {
        status = open_segment(recovery, &recovery->segments[i]);
        if (status == HM_OK) {
            status = read_segment(recovery, i);
        }
        close_segment(&recovery->segments[i]);
    }
    return status;
}

/* ---- results ---- */

/* If a deleted log still has a snapshot file, another log_forget removes the file. */
static void forget_log(struct hm_journal *journal, struct journal_log *log, bool has_file)
{
    log->forgotten = true;
    if (has_file) {
        hm_journal_write(journal, &HM_MSG(log_forget, .log = log->log), 0);
    }
}

static void adopt_recovered_state(struct recovery *recovery)
{
    struct hm_journal *journal = recovery->journal;
    HM_EACH(recovery->replays, recovery->replay_count, replay) {
        struct journal_log *log = journal_log_of(journal, replay->log);
        if (replay->forgotten) {
            forget_log(journal, log, replay->has_snapshot);
            continue;
        }
        log->has_hard_state = replay->has_hard_state;
        log->hard_state = replay->hard_state;
        /* A snapshot that no record references yet must not release a segment. The segment holds
         * the snapshot's last entry, which proves that the later entries follow it. */
        log->snapshot_index = log->durable_snapshot_index = replay->mark;
        log->snapshot_term = replay->mark_term;
        uint64_t covered = replay->has_snapshot ? replay->snapshot.last_index : 0;
        if (covered) {
            journal_run(log, covered, replay->snapshot.last_term);
        }
        for (size_t at = 0; at < replay->count; at++) {
            if (replay->base + at >= covered) {
                journal_run(log, replay->base + at + 1, replay->entries[at].term);
            }
        }
    }
    journal->offset = recovery->offset;
    journal->reviewed =
        journal->segment_count ? journal->segments[journal->segment_count - 1].number : 0;
    /* The next segment exists, torn or blank. It is allocated again unless it is large enough. */
    if (journal->segment_count < recovery->segment_count) {
        const struct found_segment *next = &recovery->segments[journal->segment_count];
        journal->spare = is_spare(next);
        journal->spare_reused = next->renamed;
        journal->spare_bytes = next->file->content.size;
    }
}

enum hm_status hm_journal_recover(struct hm_journal *journal, const struct hm_disk_file *files,
                                  size_t count, hm_journal_restore *restore, void *context,
                                  struct hm_buf *error, struct hm_buf *report)
{
    HM_ASSERT(journal->segment_count == 0 && journal->pending_count == 0);
    struct recovery recovery = {.journal = journal, .error = error, .report = report};
    enum hm_status status = find_files(&recovery, files, count);
    if (status == HM_OK) {
        status = read_segments(&recovery);
    }
    for (size_t i = 0; i < recovery.replay_count && status == HM_OK; i++) {
        struct journal_replay *replay = &recovery.replays[i];
        if (!replay->forgotten && replay->damage.size) {
            status = DAMAGED(&recovery, "%.*s", (int)replay->damage.size, replay->damage.data);
        } else if (!replay->forgotten && replay->has_snapshot &&
                   replay->snapshot.last_index > replay->mark) {
            bool keeps = journal_replay_follow(replay);
            journal_queue_mark(journal, replay->log, replay->snapshot.last_index,
                               replay->snapshot.last_term, !keeps);
        }
    }
    if (status == HM_OK) {
        adopt_recovered_state(&recovery);
        for (size_t i = 0; i < recovery.replay_count; i++) {
            journal_replay_emit(&recovery.replays[i], restore, context);
        }
    }
    HM_FREE_ALL(recovery.segments, recovery.segment_count, segment, close_segment(segment));
    HM_FREE_ALL(recovery.replays, recovery.replay_count, replay, journal_replay_fini(replay));
    hm_arena_fini(&recovery.arena);
    hm_arena_fini(&recovery.record);
    return status;
}
