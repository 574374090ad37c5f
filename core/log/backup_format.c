#include "core/log/backup_format.h"

#include <inttypes.h>
#include <sodium.h>
#include <string.h>

#define FORMAT 2u

/* Maximum size of a block's message. The header, which lists all logs, is much smaller. */
#define BLOCK_BYTES_MAX (HM_BACKUP_DATA_BYTES_MAX + 64u)

/* Larger indexes and terms are rejected as corrupt, so that sums cannot overflow. */
#define NUMBER_MAX (UINT64_MAX >> 3)

static const char magic[8] = {'H', 'I', 'M', 'B', 'A', 'C', 'K', 'F'};

/* Computes a block's chained checksum over the previous checksum, if any, and the block's bytes. */
static void add_up(const uint8_t *before, struct hm_bytes bytes, uint8_t out[HM_BACKUP_SUM_BYTES])
{
    crypto_generichash_state state;
    crypto_generichash_init(&state, NULL, 0, HM_BACKUP_SUM_BYTES);
    if (before) {
        crypto_generichash_update(&state, before, HM_BACKUP_SUM_BYTES);
    }
    crypto_generichash_update(&state, bytes.data, bytes.size);
    crypto_generichash_final(&state, out, HM_BACKUP_SUM_BYTES);
}

/* Every piece except the last must be full, which bounds the number of pieces per snapshot. */
bool hm_backup_is_next(const struct hm_backup_query *query, uint64_t bytes,
                       const struct hm_backup_piece *piece)
{
    const struct hm_backup_log *about = &piece->about;
    uint64_t left = about->bytes > query->offset ? about->bytes - query->offset : 0;
    bool is_requested = about->log == query->log && piece->offset == query->offset;
    bool is_valid_snapshot = about->applied != 0 && about->bytes <= HM_WIRE_STORED_BYTES_MAX;
    bool is_same_snapshot =
        query->offset == 0 || (about->applied == query->applied && about->bytes == bytes);
    bool has_expected_size = left > 0 && piece->data.size == hm_min(left, HM_BACKUP_DATA_BYTES_MAX);
    return is_requested && is_valid_snapshot && is_same_snapshot && has_expected_size;
}

/* ---- writing ---- */

static void put_block(struct hm_backup_writer *writer, const struct hm_message *message,
                      struct hm_buf *out)
{
    HM_LOCAL(hm_buf, body);
    size_t at = out->size;
    hm_message_encode(&body, message);
    HM_ASSERT(body.size <= BLOCK_BYTES_MAX);
    hm_put_u32(out, (uint32_t)body.size);
    hm_buf_append(out, body.data, body.size);
    add_up(writer->sum, (struct hm_bytes){out->data + at, out->size - at}, writer->sum);
    hm_buf_append(out, writer->sum, sizeof writer->sum);
    writer->bytes += out->size - at;
}

static void put_start(struct hm_backup_writer *writer, const struct hm_backup_head *head,
                      struct hm_buf *out)
{
    size_t at = out->size;
    hm_buf_append(out, magic, sizeof magic);
    hm_put_u32(out, FORMAT);
    hm_put_u32(out, 0);
    writer->bytes = HM_BACKUP_START_BYTES;
    add_up(NULL, (struct hm_bytes){out->data + at, HM_BACKUP_START_BYTES}, writer->sum);
    writer->head = *head;
    writer->head.logs = writer->logs;
    memcpy(writer->logs, head->logs, head->logs_count * sizeof *head->logs);
    put_block(writer, &HM_MSG(backup_header, .head = *head), out);
}

static void begin_next_log(struct hm_backup_writer *writer, struct hm_buf *out)
{
    writer->is_complete = writer->log_count == writer->head.logs_count;
    if (writer->is_complete) {
        put_block(writer, &HM_MSG(backup_end, .logs = writer->log_count, .bytes = writer->bytes),
                  out);
    } else {
        writer->next = (struct hm_backup_query){.log = writer->logs[writer->log_count].log,
                                                .local = writer->next.local};
    }
}

enum hm_status hm_backup_write(struct hm_backup_writer *writer, const struct hm_backup_piece *piece,
                               struct hm_buf *out)
{
    bool begins = writer->bytes == 0;
    if (!hm_backup_is_next(&writer->next, writer->log_bytes, piece) ||
        (begins && piece->head.logs_count == 0)) {
        return HM_BAD_BYTES;
    }
    if (begins) {
        put_start(writer, &piece->head, out);
    }
    if (piece->offset == 0) {
        writer->log_count++;
        writer->log_bytes = piece->about.bytes;
        put_block(writer, &HM_MSG(backup_section, .about = piece->about), out);
    }
    put_block(writer, &HM_MSG(backup_data, .data = piece->data), out);
    writer->next.applied = piece->about.applied;
    writer->next.offset += piece->data.size;
    if (writer->next.offset == writer->log_bytes) {
        begin_next_log(writer, out);
    }
    return HM_OK;
}

/* ---- reading ---- */

/* Appends the current location in the file to the error, for example "in section 2 of 3 (log
 * audit)". */
static void put_location(const struct hm_backup_reader *reader)
{
    if (reader->head.logs_count == 0) {
        hm_buf_printf(reader->error, "in its header");
    } else if (reader->log_count < reader->head.logs_count) {
        const struct hm_log_name *log = &reader->logs[reader->log_count];
        hm_buf_printf(reader->error, "in section %u of %u (%s %s)", reader->log_count + 1,
                      reader->head.logs_count, log->log ? "log" : "the event log,", log->name.text);
    } else {
        hm_buf_printf(reader->error, "after its last section");
    }
}

#define DAMAGED(reader, ...)                                          \
    (put_location(reader), hm_buf_append_text((reader)->error, ": "), \
     hm_buf_printf((reader)->error, __VA_ARGS__), HM_DAMAGED)

static enum hm_status reject_misplaced(const struct hm_backup_reader *reader)
{
    return DAMAGED(reader, "unexpected block at byte %" PRIu64, reader->offset);
}

/* Reads bytes of the file, and appends them to the block. */
static enum hm_status read_bytes(struct hm_backup_reader *reader, size_t size)
{
    size_t at = reader->block.size;
    size_t got = size;
    enum hm_status status =
        reader->source(reader->context, hm_buf_extend(&reader->block, size), &got);
    if (status == HM_OK && got < size) {
        status =
            DAMAGED(reader, "the file is truncated after byte %" PRIu64, reader->offset + at + got);
    }
    return status;
}

static void begin_block(struct hm_backup_reader *reader)
{
    reader->offset += reader->block.size;
    hm_buf_clear(&reader->block);
    hm_arena_clear(&reader->arena);
}

/* Reads the next block, whose message must be of this kind. */
static enum hm_status read_block(struct hm_backup_reader *reader, enum hm_message_kind kind,
                                 struct hm_message *out)
{
    uint8_t sum[HM_BACKUP_SUM_BYTES];
    begin_block(reader);
    enum hm_status status = read_bytes(reader, sizeof(uint32_t));
    if (status != HM_OK) {
        return status;
    }
    struct hm_reader in = hm_reader_of(hm_buf_view(&reader->block));
    uint32_t size = hm_get_u32(&in);
    if (size == 0 || size > BLOCK_BYTES_MAX) {
        return DAMAGED(reader, "invalid block size at byte %" PRIu64, reader->offset);
    }
    status = read_bytes(reader, size + sizeof sum);
    if (status != HM_OK) {
        return status;
    }
    struct hm_bytes summed = {reader->block.data, sizeof size + size};
    add_up(reader->sum, summed, sum);
    if (memcmp(sum, summed.data + summed.size, sizeof sum) != 0) {
        return DAMAGED(reader, "bytes %" PRIu64 " to %" PRIu64 " do not match their checksum",
                       reader->offset, reader->offset + reader->block.size - 1);
    }
    memcpy(reader->sum, sum, sizeof sum);
    struct hm_bytes body = {summed.data + sizeof size, size};
    return hm_message_decode_only(body, kind, &reader->arena, out) == HM_OK
               ? HM_OK
               : reject_misplaced(reader);
}

static enum hm_status read_start(struct hm_backup_reader *reader)
{
    enum hm_status status = read_bytes(reader, HM_BACKUP_START_BYTES);
    if (status != HM_OK) {
        return status;
    }
    struct hm_reader in = hm_reader_of(hm_buf_view(&reader->block));
    struct hm_bytes first = hm_get_bytes(&in, sizeof magic);
    uint32_t format = hm_get_u32(&in);
    if (!hm_bytes_equal(first, (struct hm_bytes){(const uint8_t *)magic, sizeof magic})) {
        hm_buf_append_text(reader->error, "the file is not a Hivemind backup");
        return HM_DAMAGED;
    }
    if (format != FORMAT) {
        hm_buf_printf(reader->error,
                      "the backup has format %" PRIu32
                      ", but this release reads format %u; use the release that wrote the backup",
                      format, FORMAT);
        return HM_WRONG_FEATURE;
    }
    if (hm_get_u32(&in) != 0) {
        return DAMAGED(reader, "bytes 12 to 15 are corrupt");
    }
    add_up(NULL, hm_buf_view(&reader->block), reader->sum);
    return HM_OK;
}

/* The event log comes first, followed by the other logs in strictly ascending id order. */
static bool is_in_order(const struct hm_backup_head *head)
{
    return head->logs_count > 0 && head->cluster != 0 && head->logs[0].log == 0 &&
           !HM_FIND(head->logs + 1, head->logs_count - 1, one, one->log <= one[-1].log);
}

enum hm_status hm_backup_open(struct hm_backup_reader *reader)
{
    struct hm_message message;
    const struct hm_backup_head *head = &message.backup_header.head;
    enum hm_status status = read_start(reader);
    if (status == HM_OK) {
        status = read_block(reader, HM_MSG_backup_header, &message);
    }
    if (status == HM_OK && !is_in_order(head)) {
        status = reject_misplaced(reader);
    }
    if (status == HM_OK) {
        memcpy(reader->logs, head->logs, head->logs_count * sizeof *head->logs);
        reader->head = *head;
        reader->head.logs = reader->logs;
    }
    return status;
}

static bool is_listed(const struct hm_backup_reader *reader, const struct hm_backup_log *log)
{
    const struct hm_log_name *listed = &reader->logs[reader->log_count];
    bool is_same_log = log->log == listed->log && hm_name_equal(&log->name, &listed->name);
    bool has_valid_index = log->applied != 0 && log->applied <= NUMBER_MAX;
    bool has_valid_term = log->term != 0 && log->term <= NUMBER_MAX;
    bool has_valid_size = log->bytes != 0 && log->bytes <= HM_WIRE_STORED_BYTES_MAX;
    return is_same_log && has_valid_index && has_valid_term && has_valid_size;
}

static enum hm_status read_state(struct hm_backup_reader *reader, uint64_t bytes)
{
    enum hm_status status = HM_OK;
    hm_buf_clear(&reader->state);
    while (status == HM_OK && reader->state.size < bytes) {
        struct hm_message message;
        status = read_block(reader, HM_MSG_backup_data, &message);
        struct hm_bytes data = message.backup_data.data;
        if (status == HM_OK && (data.size == 0 || data.size > bytes - reader->state.size)) {
            status = reject_misplaced(reader);
        }
        if (status == HM_OK) {
            hm_buf_append(&reader->state, data.data, data.size);
        }
    }
    return status;
}

static enum hm_status read_end(struct hm_backup_reader *reader)
{
    struct hm_message message;
    uint8_t more;
    size_t size = sizeof more;
    enum hm_status status = read_block(reader, HM_MSG_backup_end, &message);
    if (status == HM_OK && (message.backup_end.logs != reader->log_count ||
                            message.backup_end.bytes != reader->offset)) {
        status = reject_misplaced(reader);
    }
    if (status == HM_OK) {
        status = reader->source(reader->context, &more, &size);
    }
    if (status == HM_OK && size > 0) {
        status = DAMAGED(reader, "unexpected trailing data at byte %" PRIu64,
                         reader->offset + reader->block.size);
    }
    return status;
}

enum hm_status hm_backup_next(struct hm_backup_reader *reader, struct hm_backup_log *out)
{
    struct hm_message message;
    HM_ASSERT(reader->log_count < reader->head.logs_count);
    enum hm_status status = read_block(reader, HM_MSG_backup_section, &message);
    if (status == HM_OK && !is_listed(reader, &message.backup_section.about)) {
        status = reject_misplaced(reader);
    }
    if (status == HM_OK) {
        *out = message.backup_section.about;
        status = read_state(reader, out->bytes);
    }
    if (status == HM_OK && ++reader->log_count == reader->head.logs_count) {
        status = read_end(reader);
    }
    return status;
}

void hm_backup_close(struct hm_backup_reader *reader)
{
    hm_buf_fini(&reader->state);
    hm_buf_fini(&reader->block);
    hm_arena_fini(&reader->arena);
}
