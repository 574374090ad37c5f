#include "modules/roles/store/replica.h"
#include "modules/roles/store/pull_page.h"
#include "modules/roles/store/replica_clock.h"
#include "modules/roles/store/resync_backup.h"
#include "modules/roles/store/row_editor.h"
#include "modules/roles/store/row_merge.h"
#include "modules/roles/store/write_order.h"

#include <hivemind/base.h>

#include <stdio.h>

/* Larger changes are announced without values, and the peers pull them page by page. Peers pull
 * every second, so a slower push would transfer the rows twice. */
#define PUSH_BYTES         (128u << 10)
#define VERSION_BYTES      36u    /* encoded size of a cell without its name and value */
#define DISPUTE_MS         2000u  /* longer than a writer waits for acknowledgments */
#define CONTACT_TIMEOUT_MS 10000u /* time without contact until a peer is offline */
#define NAMED_BYTES        200u   /* maximum bytes of a key shown in an error */
#define EXPIRY_BATCH       1000   /* maximum number of expired rows deleted per tick */
#define ROW_HAS_ENDED      0 /* extends enum hm_store_change_kind: deletes only the expired row */

/* ---- timestamps (hybrid logical clock) ---- */

/* Returns a timestamp that is unique across replicas and higher than all timestamps seen so far. */
static uint64_t next_timestamp(struct hm_store_replica *replica, uint64_t now_ms)
{
    uint64_t count = hm_max((replica->last >> 8) + 1, HM_STORE_TIME(now_ms) >> 8);
    replica->last = count << 8 | replica->number;
    return replica->last;
}

static void observe_time(struct hm_store_replica *replica, const struct hm_store_vector *has)
{
    replica->last = hm_max(replica->last, has->stable);
    for (uint32_t i = 0; i < has->writers_count; i++) {
        replica->last = hm_max(replica->last, has->writers[i].known);
    }
}

/* Returns the start time for a TTL (`for_ms`). With a slow local clock, the row would otherwise
 * expire immediately on other replicas. */
static int64_t ttl_start_ms(const struct hm_store_replica *replica, uint64_t now_ms)
{
    uint64_t seen_ms = HM_STORE_MS(replica->last);
    return (int64_t)(seen_ms <= now_ms + HM_STORE_AHEAD_MS ? hm_max(now_ms, seen_ms) : now_ms);
}

/* Returns true if a peer's timestamp comes from a clock that is far ahead. Timestamps already
 * seen also serve as a reference, because the local clock may be behind, for example without an
 * RTC battery. All clocks may once have been ahead, so no peer is rejected if two peers are
 * ahead, or if this replica is empty or must resynchronize. */
static bool is_ahead(struct hm_store_replica *replica, uint64_t time, uint64_t now_ms)
{
    uint64_t latest_allowed_ms = hm_max(now_ms, HM_STORE_MS(replica->last)) + HM_STORE_AHEAD_MS;
    bool is_alone = replica->vector.sum && !replica->must_copy;
    HM_EACH(replica->peers, replica->peer_count, other) {
        if (other->number == HM_STORE_NUMBER(time)) {
            other->reported = time;
        } else {
            is_alone &= HM_STORE_MS(other->reported) <= latest_allowed_ms;
        }
    }
    return is_alone && HM_STORE_MS(time) > latest_allowed_ms;
}

/* Records in the version vector that this replica has all of its own changes up to now. */
static void raise_local_version(struct hm_store_replica *replica, uint64_t now_ms)
{
    if (replica->vector.writer) {
        hm_vector_raise(&replica->vector, replica->vector.writer, next_timestamp(replica, now_ms),
                        0);
    }
}

/* ---- the file ---- */

static void open_transaction(struct hm_store_replica *replica)
{
    if (!replica->is_open) {
        hm_store_run(&replica->file, "BEGIN IMMEDIATE");
        replica->is_open = true;
    }
}

/* Starts a new writer. If the clock is behind the timestamps seen, two starts could get the same
 * writer id. The id is therefore saved with the next commit, and includes the clock's low bits
 * to distinguish starts from the same disk snapshot. */
static void begin_writer(struct hm_store_replica *replica, uint64_t now_ms)
{
    open_transaction(replica);
    next_timestamp(replica, now_ms);
    replica->last += now_ms % 8192 << 8;
    replica->vector.writer = replica->last;
    hm_vector_raise(&replica->vector, replica->vector.writer, replica->vector.writer, 0);
}

static void load_vector(struct hm_store_replica *replica)
{
    struct hm_store_message message;
    sqlite3_stmt *statement = hm_store_sql(&replica->file,
                                           "SELECT vector, (SELECT max(time) FROM kept), "
                                           "user_version FROM replica, pragma_user_version",
                                           "");
    hm_vector_fini(&replica->vector);
    replica->must_copy = replica->added != 0;
    if (!hm_store_step(&replica->file, statement)) {
        return;
    }
    if (hm_store_decode(hm_store_column(statement, 0), HM_KIND_store_vector, &replica->arena,
                        &message) == HM_OK) {
        hm_vector_copy(&replica->vector, &message.store_vector);
    } else {
        replica->file.error = SQLITE_CORRUPT;
    }
    replica->last = hm_max(replica->last, (uint64_t)sqlite3_column_int64(statement, 1));
    replica->must_copy =
        replica->vector.writer == 0 || replica->added != (uint32_t)sqlite3_column_int(statement, 2);
    observe_time(replica, &replica->vector);
    sqlite3_reset(statement);
}

enum hm_status hm_store_replica_open(struct hm_store_replica *replica, const char *path,
                                     uint64_t dataset, uint8_t number, uint32_t added,
                                     uint64_t now_ms)
{
    *replica = (struct hm_store_replica){.dataset = dataset, .number = number, .added = added};
    enum hm_status status = hm_store_file_open(&replica->file, path, true);
    if (status != HM_OK) {
        return status;
    }
    replica->path = hm_copy_text(path);
    load_vector(replica);
    hm_store_replica_restore_clock(replica, now_ms);
    status = hm_store_file_error(&replica->file);
    if (status != HM_OK) {
        hm_store_replica_close(replica);
    } else if (!replica->must_copy) {
        begin_writer(replica, now_ms);
    }
    return status;
}

static void forget_others(struct hm_store_replica *replica)
{
    for (size_t i = 0; i < replica->peer_count; i++) {
        hm_vector_fini(&replica->peers[i].vector);
    }
    replica->peer_count = 0;
}

void hm_store_replica_close(struct hm_store_replica *replica)
{
    forget_others(replica);
    hm_store_file_close(&replica->file);
    hm_vector_fini(&replica->vector);
    hm_vector_fini(&replica->pulled);
    hm_buf_fini(&replica->next_key);
    hm_arena_fini(&replica->arena);
    hm_free(replica->pushed);
    hm_free(replica->path);
}

static void end_copy(struct hm_store_replica *replica, uint64_t now_ms)
{
    char sql[64];
    open_transaction(replica);
    snprintf(sql, sizeof sql, "PRAGMA user_version = %d", (int)replica->added);
    if (replica->file.error == SQLITE_OK) {
        replica->file.error = sqlite3_exec(replica->file.db, sql, NULL, NULL, NULL);
    }
    replica->must_copy = false;
    begin_writer(replica, now_ms);
}

void hm_store_replica_set_list(struct hm_store_replica *replica, uint64_t list,
                               const struct hm_dataset *dataset, uint64_t now_ms)
{
    HM_ASSERT(dataset->replicas_count <= HM_STORE_REPLICAS_MAX);
    forget_others(replica);
    hm_store_replica_unanswered(replica);
    replica->list = list;
    for (size_t i = 0; i < dataset->replicas_count; i++) {
        uint8_t number = dataset->replicas[i].number;
        if (number != replica->number) {
            replica->peers[replica->peer_count++] =
                (struct hm_store_replica_peer){.number = number};
        }
    }
    if (replica->peer_count == 0 && replica->must_copy) {
        end_copy(replica, now_ms); /* there is no replica to copy from */
    }
}

/* Reloads the last committed state after a failed commit. Starts a new writer, because peers may
 * already have the old writer's rolled-back changes. */
static void read_again(struct hm_store_replica *replica, uint64_t now_ms)
{
    load_vector(replica);
    replica->must_copy |= hm_store_file_error(&replica->file) != HM_OK;
    if (!replica->must_copy) {
        begin_writer(replica, now_ms);
    }
}

enum hm_status hm_store_replica_commit(struct hm_store_replica *replica, uint64_t now_ms)
{
    HM_LOCAL(hm_buf, vector);
    if (replica->is_open) {
        hm_store_encode(&vector, &(struct hm_store_message){.kind = HM_KIND_store_vector,
                                                            .store_vector = replica->vector});
        hm_store_step(&replica->file,
                      hm_store_sql(&replica->file, "INSERT OR REPLACE INTO replica VALUES (1, ?)",
                                   "b", hm_buf_view(&vector)));
        hm_store_run(&replica->file, "COMMIT");
    }
    enum hm_status status =
        hm_store_file_error(&replica->file); /* includes errors from serving pulls */
    replica->is_open = false;
    replica->pushed_count = 0;
    replica->is_damaged |= status == HM_DAMAGED;
    if (status != HM_OK) {
        if (!sqlite3_get_autocommit(replica->file.db)) { /* unless SQLite already rolled back */
            hm_store_run(&replica->file, "ROLLBACK");
            (void)!hm_store_file_error(&replica->file);
        }
        hm_store_replica_unanswered(replica); /* pulled rows may have been rolled back */
        read_again(replica, now_ms);
    }
    hm_arena_clear(&replica->arena);
    return status;
}

/* ---- client writes ---- */

/* Adds versioned changes to the next push and to the version vector. Changes without a key had no
 * effect. The calls must come in the order of the timestamps. */
static void publish_changes(struct hm_store_replica *replica, const struct hm_store_row *changes,
                            uint64_t time)
{
    if (changes->key.size == 0) {
        return;
    }
    if (replica->pushed_count == 0) {
        replica->pushed_after = hm_vector_find(&replica->vector, replica->vector.writer)->wrote;
    }
    HM_APPEND(replica->pushed, replica->pushed_count) = *changes;
    hm_vector_raise(&replica->vector, replica->vector.writer, time, time);
}

/* Granularity (4.4 minutes) of the creation timestamps of previously unknown rows. It is below
 * HM_STORE_FORGET_MS by more than the allowed clock skew, so such a timestamp is in the past. */
#define UNKNOWN_ROW_BITS 39

/* Returns the timestamp at which a missing or expired row ended. If two replicas patch a new row
 * concurrently, both must create the same incarnation, or one would lose its fields. The
 * timestamp is therefore derived from shared state, and is later than every purged tombstone. */
static uint64_t end_of_row(const struct hm_store_replica *replica, const struct hm_store_row *row)
{
    uint64_t end = ((replica->vector.forgotten >> UNKNOWN_ROW_BITS) + 1) << UNKNOWN_ROW_BITS;
    int64_t ends_ms = hm_row_ends_ms(row); /* 0 if deleted or never created */
    for (uint32_t i = 0; i < row->cells_count; i++) {
        end = hm_max(end, row->cells[i].row + (ends_ms != 0));
    }
    return hm_max(end, HM_STORE_TIME(ends_ms));
}

/* Assigns the timestamp `time` to the changes and merges them. A patch creates the row if it does
 * not exist. Changes that have no effect lose their key. Returns false if the row would be too
 * large. */
static bool write_row(struct hm_row_editor *editor, uint64_t now_ms, uint64_t time,
                      const struct hm_store_change *change, struct hm_store_row *changes)
{
    uint64_t row_time = time;
    if (change->what == HM_STORE_PATCH || change->what == ROW_HAS_ENDED) {
        hm_row_editor_select(editor, changes->key);
        if (hm_row_ends_ms(&editor->row) > (int64_t)now_ms) {
            row_time = editor->row.cells[0].row;
            changes->cells++; /* skip cell 0, the row's head */
            changes->cells_count--;
        } else {
            row_time = end_of_row(editor->replica, &editor->row) + (change->what == HM_STORE_PATCH);
            if (change->what == HM_STORE_PATCH && changes->cells_count > 1 &&
                !HM_FIND(changes->cells + 1, changes->cells_count - 1, cell, cell->value.size)) {
                changes->key = (struct hm_bytes){}; /* only removes fields of a missing row */
                return true;
            }
        }
    }
    for (uint32_t i = 0; i < changes->cells_count; i++) {
        changes->cells[i].row = row_time;
        changes->cells[i].time = time;
        changes->cells[i].writer = editor->replica->vector.writer;
    }
    return hm_row_editor_merge(editor, changes, change);
}

/* Writes and publishes a change that the replica itself has decided. */
static void write_own_change(struct hm_store_replica *replica, uint64_t now_ms, uint8_t what,
                             struct hm_store_row *changes)
{
    open_transaction(replica);
    HM_ROW_EDITOR(editor, replica);
    uint64_t time = next_timestamp(replica, now_ms);
    (void)write_row(&editor, now_ms, time, &(struct hm_store_change){.what = what}, changes);
    publish_changes(replica, changes, time);
}

/* Writes and publishes `rows`, which are the parsed changes of `write`. Returns nullptr, or the
 * change that makes a row too large; the caller must then roll back the other rows. */
static const struct hm_store_change *write_rows(struct hm_store_replica *replica, uint64_t now_ms,
                                                const struct hm_store_write *write,
                                                struct hm_store_row *rows)
{
    HM_ROW_EDITOR(editor, replica);
    uint32_t count = write->changes_count;
    uint32_t *order = hm_row_group_changes(rows, count, &replica->arena);
    uint64_t *times = hm_arena_alloc(&replica->arena, count, sizeof *times);
    for (uint32_t i = 0; i < count; i++) {
        times[i] = next_timestamp(replica, now_ms);
    }
    HM_EACH(order, count, i) {
        if (!write_row(&editor, now_ms, times[*i], &write->changes[*i], &rows[*i])) {
            return &write->changes[*i];
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        publish_changes(replica, &rows[i], times[i]);
    }
    return nullptr;
}

static enum hm_status check_key(const struct hm_store_change *change, struct hm_buf *why)
{
    struct hm_bytes key = change->key;
    if (key.size == 0 || key.size > HM_ROW_KEY_BYTES_MAX || !hm_utf8_is_plain(key)) {
        hm_buf_printf(why, "a key must be 1 to %u bytes of UTF-8 without control characters",
                      HM_ROW_KEY_BYTES_MAX);
        return HM_BAD_ARGUMENT;
    }
    if (change->row.size > HM_ROW_BYTES_MAX) {
        hm_buf_printf(why, "the row has %zu bytes, but the limit is %u bytes", change->row.size,
                      HM_ROW_BYTES_MAX);
        return HM_TOO_LARGE;
    }
    return HM_OK;
}

enum hm_status hm_store_replica_write(struct hm_store_replica *replica, uint64_t now_ms,
                                      const struct hm_store_write *write, struct hm_buf *why)
{
    HM_ASSERT(replica->vector.writer != 0);
    if (replica->file.error != SQLITE_OK) {
        return HM_OK; /* the whole batch fails at commit */
    }
    struct hm_store_row *rows = hm_arena_alloc(&replica->arena, write->changes_count, sizeof *rows);
    enum hm_status status = HM_OK;
    for (uint32_t i = 0; i < write->changes_count && status == HM_OK; i++) {
        const struct hm_store_change *change = &write->changes[i];
        HM_LOCAL(hm_buf, reason);
        status = check_key(change, &reason);
        if (status == HM_OK) {
            status = hm_row_read_change(change, ttl_start_ms(replica, now_ms), &replica->arena,
                                        &rows[i], &reason);
        }
        if (status == HM_OK && (change->what == HM_STORE_PUT || change->what == HM_STORE_PATCH)) {
            rows[i].cells[0].value = hm_bytes_of_text("1"); /* marks the row as existing */
        }
        if (status == HM_OK && rows[i].cells[0].value.size &&
            hm_row_ends_ms(&rows[i]) <= (int64_t)now_ms) {
            hm_buf_append_text(
                &reason, "the field `until` is the row's expiry time in Unix seconds, and that "
                         "time is in the past; for other data, use a different field name");
            status = HM_BAD_ARGUMENT;
        }
        if (reason.size) {
            hm_buf_printf(why, "row %.*s: %.*s", (int)hm_min(change->key.size, NAMED_BYTES),
                          (const char *)change->key.data, HM_TEXT(hm_buf_view(&reason)));
        }
    }
    if (status != HM_OK) {
        return status;
    }
    uint64_t sum = replica->vector.sum;
    open_transaction(replica);
    if (write->changes_count > 1) {
        hm_store_run(&replica->file, "SAVEPOINT change");
    }
    const struct hm_store_change *refused = write_rows(replica, now_ms, write, rows);
    if (refused) {
        if (write->changes_count > 1) {
            hm_store_run(&replica->file, "ROLLBACK TO change");
        }
        replica->vector.sum = sum;
        struct hm_bytes key = refused->key;
        hm_buf_printf(why,
                      "row %.*s is too large: the limits are %u fields (including recently deleted "
                      "fields) and %u bytes",
                      (int)hm_min(key.size, NAMED_BYTES), (const char *)key.data, HM_ROW_FIELDS_MAX,
                      HM_ROW_BYTES_MAX);
    }
    if (write->changes_count > 1) {
        hm_store_run(&replica->file, "RELEASE change");
    }
    return refused ? HM_TOO_LARGE : HM_OK;
}

enum hm_status hm_store_replica_prepare_write(struct hm_store_replica *replica, uint64_t now_ms,
                                              const struct hm_store_order *order,
                                              bool is_synchronized)
{
    /* The peers would reject this replica if it adopted a later timestamp. */
    uint64_t plausible = HM_STORE_TIME(now_ms + HM_STORE_AHEAD_MS);
    if (order->after <= plausible) {
        replica->last = hm_max(replica->last, order->after);
    }
    if (order->seen <= plausible) {
        replica->last = hm_max(replica->last, order->seen);
    }
    uint64_t time = next_timestamp(replica, now_ms);
    bool can_follow = time > order->after && hm_vector_covers(&replica->vector, &order->bases);
    if (!can_follow && !is_synchronized) {
        return HM_CONFLICT;
    }
    /* The timestamps of one write span less than a millisecond. */
    return time + HM_STORE_TIME(1) <= order->limit ? HM_OK : HM_STALE;
}

void hm_store_replica_find_bases(struct hm_store_replica *replica,
                                 const struct hm_store_write *write, struct hm_store_vector *bases)
{
    HM_ROW_EDITOR(editor, replica);
    HM_EACH(write->changes, write->changes_count, change) {
        if (change->what != HM_STORE_PATCH) {
            uint64_t writer = replica->vector.writer;
            hm_write_bases_add(bases, writer, hm_vector_known(&replica->vector, writer));
            continue;
        }
        hm_row_editor_select(&editor, change->key);
        HM_EACH(editor.row.cells, editor.row.cells_count, cell) {
            if (cell->name.size == 0 || hm_bytes_equal(cell->name, hm_bytes_of_text("\"until\""))) {
                hm_write_bases_add(bases, cell->writer, cell->time);
            }
        }
    }
}

/* Reduces a push to an announcement, which a receiver never applies. The versions of the changes
 * remain, oldest first, so that the receiver can verify that its pull has stored them. If they do
 * not all fit, the last row has no key, and holds the oldest omitted version. */
static void reduce_to_announcement(struct hm_store_push *push, struct hm_arena *arena)
{
    struct hm_store_row *rows = hm_arena_alloc(arena, push->rows_count, sizeof *rows);
    uint32_t count = 0;
    size_t bytes = 0;
    HM_EACH(push->rows, push->rows_count, row) {
        if (row->cells_count == 0 || bytes > PUSH_BYTES) {
            continue;
        }
        /* The head of a put stands for the whole row. */
        uint32_t cell_count = row->cells[0].row == row->cells[0].time ? 1 : row->cells_count;
        struct hm_store_cell *cells = hm_arena_alloc(arena, cell_count, sizeof *cells);
        bytes += row->key.size;
        for (uint32_t i = 0; i < cell_count; i++) {
            cells[i] = row->cells[i];
            cells[i].value = (struct hm_bytes){0};
            bytes += cells[i].name.size + VERSION_BYTES;
        }
        rows[count++] = bytes <= PUSH_BYTES ? (struct hm_store_row){row->key, cells, cell_count}
                                            : (struct hm_store_row){{0}, cells, 1};
    }
    push->after = push->time;
    push->rows = rows;
    push->rows_count = count;
}

uint64_t hm_store_replica_push(struct hm_store_replica *replica, struct hm_buf *out)
{
    struct hm_store_message message =
        HM_STORE_MSG(store_push, .dataset = replica->dataset, .list = replica->list,
                     .writer = replica->vector.writer, .after = replica->pushed_after,
                     .time = hm_vector_known(&replica->vector, replica->vector.writer),
                     .rows = replica->pushed, .rows_count = (uint32_t)replica->pushed_count);
    if (replica->pushed_count == 0) {
        return 0;
    }
    size_t before = out->size;
    /* A row takes more than two bytes, so more rows than this cannot fit. */
    bool may_fit = replica->pushed_count <= PUSH_BYTES / 2;
    if (may_fit) {
        hm_store_encode(out, &message);
    }
    if (!may_fit || out->size - before > PUSH_BYTES) {
        out->size = before;
        reduce_to_announcement(&message.store_push, &replica->arena);
        hm_store_encode(out, &message);
    }
    return message.store_push.time;
}

/* ---- replication ---- */

/* Merges the changes that this replica lacks. If a peer created a previously unknown row one
 * step (UNKNOWN_ROW_BITS) later, the fields written here are carried over into that incarnation.
 * Returns false, without changing the row, if the changes are invalid or too large. */
static bool apply_row_changes(struct hm_row_editor *editor, uint64_t now_ms,
                              const struct hm_store_row *row)
{
    struct hm_store_replica *replica = editor->replica;
    const uint64_t step = UINT64_C(1) << UNKNOWN_ROW_BITS;
    struct hm_store_row own = {0};
    struct hm_store_row new = hm_row_missing_cells(row, &replica->vector, &replica->arena);
    if (new.cells_count == 0 || !hm_row_is_valid(&new)) {
        return new.cells_count == 0;
    }
    /* The row was created by a patch. During a resync there are no local writes to carry over. */
    if (replica->vector.writer && new.cells[0].name.size == 0 && new.cells[0].row % step == 1) {
        hm_row_editor_save(editor);
        own = hm_row_load(&replica->file, new.key, &replica->arena);
    }
    open_transaction(replica);
    if (!hm_row_editor_merge(editor, &new, nullptr)) {
        return false;
    }
    if (own.cells_count && own.cells[0].row + step == new.cells[0].row) {
        uint32_t left = 1; /* keep cell 0, the row's head */
        for (uint32_t i = 1; i < own.cells_count; i++) {
            if (HM_STORE_NUMBER(own.cells[i].writer) == replica->number) {
                own.cells[left++] = own.cells[i];
            }
        }
        own.key = new.key;
        own.cells_count = left;
        hm_row_editor_save(editor);
        write_own_change(replica, now_ms, HM_STORE_PATCH, &own);
    }
    return true;
}

/* Merges a peer's changes. Returns false if some changes are invalid or too large. */
static bool apply_changes(struct hm_store_replica *replica, uint64_t now_ms,
                          const struct hm_store_row *rows, uint32_t count)
{
    HM_ROW_EDITOR(editor, replica);
    bool is_stored = true;
    uint32_t *order = hm_row_group_changes(rows, count, &replica->arena);
    HM_EACH(order, count, i) {
        is_stored &= apply_row_changes(&editor, now_ms, &rows[*i]);
    }
    return is_stored;
}

/* Returns true if the version vector covers a change that is neither stored nor superseded. A
 * rolled-back replica reuses timestamps that are already stable. hm_vector_is_rolled_back misses
 * that if a second rolled-back replica has accepted the new writer and passed it on. */
static bool lacks_covered_change(struct hm_row_editor *editor, const struct hm_store_row *changes,
                                 uint64_t known)
{
    if (changes->key.size == 0) { /* omitted versions: a pull skips only stable timestamps */
        return changes->cells_count && changes->cells[0].time <= editor->replica->vector.stable;
    }
    if (!HM_FIND(changes->cells, changes->cells_count, cell, cell->time <= known)) {
        return false;
    }
    hm_row_editor_select(editor, changes->key);
    return HM_FIND(changes->cells, changes->cells_count, cell,
                   cell->time <= known && !hm_row_includes(&editor->row, cell));
}

/* Returns false if acknowledging the push would confirm a change that this replica lacks. An
 * acknowledgment also confirms the writer's earlier pushes, so a refusal lasts for DISPUTE_MS. */
static bool verify_push(struct hm_store_replica *replica, uint64_t now_ms,
                        const struct hm_store_push *push, uint64_t known)
{
    struct hm_store_replica_peer *sender = HM_FIND(replica->peers, replica->peer_count, other,
                                                   other->number == HM_STORE_NUMBER(push->writer));
    HM_ROW_EDITOR(editor, replica);
    if (HM_FIND(push->rows, push->rows_count, row, lacks_covered_change(&editor, row, known))) {
        if (sender) {
            sender->disputed_ms = now_ms;
        }
        return false;
    }
    return !sender || now_ms - sender->disputed_ms >= DISPUTE_MS;
}

enum hm_status hm_store_replica_apply_push(struct hm_store_replica *replica, uint64_t now_ms,
                                           const struct hm_store_push *push)
{
    if (push->dataset != replica->dataset || push->list != replica->list) {
        return HM_STALE_EPOCH;
    }
    struct hm_store_vector writer = {.writers = &(struct hm_store_known){.writer = push->writer},
                                     .writers_count = 1};
    if (!hm_vector_has_capacity(&replica->vector, &writer)) {
        return HM_TOO_LARGE;
    }
    if (is_ahead(replica, push->time, now_ms)) {
        return HM_STALE;
    }
    uint64_t known = hm_vector_known(&replica->vector, push->writer);
    if (replica->must_copy || known < push->after ||
        hm_vector_is_rolled_back(&replica->vector, push->writer)) {
        return HM_CONFLICT;
    }
    if (!verify_push(replica, now_ms, push, known)) {
        return HM_CONFLICT;
    }
    if (push->time <= known) {
        return HM_OK;
    }
    bool is_stored = apply_changes(replica, now_ms, push->rows, push->rows_count);
    hm_vector_raise(&replica->vector, push->writer, push->time, push->time);
    replica->last = hm_max(replica->last, push->time);
    return is_stored ? HM_OK : HM_BAD_BYTES;
}

void hm_store_replica_build_pull(struct hm_store_replica *replica, uint64_t now_ms,
                                 struct hm_buf *out)
{
    struct hm_store_message message =
        HM_STORE_MSG(store_pull, .dataset = replica->dataset, .list = replica->list,
                     .copies = replica->must_copy, .next_time = replica->next_time,
                     .next_cell = replica->next_cell, .next_key = hm_buf_view(&replica->next_key));
    if (!replica->must_copy) {
        raise_local_version(replica, now_ms);
        message.store_pull.has = replica->vector;
    }
    replica->is_pulling = true;
    hm_store_encode(out, &message);
}

/* Records a peer's version vector. */
static struct hm_store_replica_peer *record_peer_vector(struct hm_store_replica *replica,
                                                        uint64_t now_ms,
                                                        const struct hm_store_vector *has)
{
    struct hm_store_replica_peer *found =
        HM_FIND(replica->peers, replica->peer_count, other,
                has->writer && other->number == HM_STORE_NUMBER(has->writer) &&
                    has->writer >= other->vector.writer);
    if (found) {
        found->contact_ms = now_ms;
        hm_vector_copy(&found->vector, has);
    }
    return found;
}

enum hm_status hm_store_replica_answer(struct hm_store_replica *replica, uint64_t now_ms,
                                       const struct hm_store_pull *pull, struct hm_buf *out)
{
    struct hm_store_message message = {.kind = HM_KIND_store_pulled};
    struct hm_store_pulled *pulled = &message.store_pulled;
    if (pull->dataset != replica->dataset || pull->list != replica->list) {
        return HM_STALE_EPOCH;
    }
    if (!hm_vector_has_capacity(&replica->vector, &pull->has)) {
        return HM_TOO_LARGE;
    }
    if (is_ahead(replica, hm_vector_known(&pull->has, pull->has.writer), now_ms)) {
        return HM_STALE;
    }
    if (replica->must_copy) {
        return HM_NOT_READY;
    }
    raise_local_version(replica, now_ms);
    uint64_t after = pull->copies ? 0 : hm_vector_lacks_after(&replica->vector, &pull->has);
    pulled->copy = !pull->copies && hm_vector_needs_copy(&replica->vector, &pull->has);
    if (!pulled->copy && after != UINT64_MAX) {
        hm_pull_page_fill(&replica->file, pull, after, &replica->arena, pulled);
    }
    pulled->has = replica->vector;
    hm_store_encode(out, &message);
    if (!pulled->copy) {
        record_peer_vector(replica, now_ms, &pull->has);
    }
    return HM_OK;
}

/* ---- full resync ---- */

/* Starts a full resync from a replica with the version vector `has`. Discards this replica's
 * timestamps if its clock was ahead. Returns false, and changes no row, if the unreplicated changes
 * cannot be saved. */
static bool begin_copy(struct hm_store_replica *replica, uint64_t now_ms,
                       const struct hm_store_vector *has)
{
    replica->backup_error = replica->skips_backup ? 0 : hm_store_quarantine(replica, *has);
    if (replica->backup_error) {
        return false;
    }
    if (replica->vector.writer) { /* a new or partly copied replica has no writer id */
        hm_store_back_up_rows(replica);
    }
    open_transaction(replica);
    hm_store_run(&replica->file, "DELETE FROM kept");
    hm_vector_fini(&replica->vector);
    replica->last = hm_min(replica->last, HM_STORE_TIME(now_ms + 1));
    return true;
}

bool hm_store_replica_apply_pull(struct hm_store_replica *replica, uint64_t list, uint64_t now_ms,
                                 const struct hm_store_pulled *pulled)
{
    bool is_first = replica->next_time == 0;
    if (!replica->is_pulling || list != replica->list) {
        return true;
    }
    replica->is_pulling = false;
    if (!hm_vector_has_capacity(&replica->vector, &pulled->has) ||
        is_ahead(replica, hm_vector_known(&pulled->has, pulled->has.writer), now_ms) ||
        (!replica->must_copy && hm_vector_needs_copy(&replica->vector, &pulled->has))) {
        hm_store_replica_unanswered(replica); /* the peer must resync from this replica */
        return false;
    }
    if (pulled->copy) {
        hm_store_replica_unanswered(replica);
        replica->must_copy = true;
        return true;
    }
    if (is_first) {
        if (replica->must_copy && !begin_copy(replica, now_ms, &pulled->has)) {
            hm_store_replica_unanswered(replica);
            return false;
        }
        hm_vector_copy(&replica->pulled, &pulled->has);
    }
    (void)apply_changes(replica, now_ms, pulled->rows, pulled->rows_count);
    replica->next_time = pulled->next_time;
    replica->next_cell = pulled->next_cell;
    hm_buf_set(&replica->next_key, pulled->next_key);
    if (pulled->next_time) {
        return true;
    }
    struct hm_store_replica_peer *other = record_peer_vector(replica, now_ms, &pulled->has);
    if (!hm_vector_covers(&replica->vector, &replica->pulled)) {
        open_transaction(replica); /* so that the vector is saved */
    }
    hm_vector_merge(&replica->vector, &replica->pulled);
    observe_time(replica, &replica->pulled);
    if (replica->must_copy) {
        replica->vector.forgotten = replica->pulled.forgotten;
        end_copy(replica, now_ms);
    }
    if (other) {
        other->differs = is_first && hm_vector_covers(&replica->pulled, &replica->vector) &&
                         replica->pulled.sum != replica->vector.sum;
    }
    return false;
}

void hm_store_replica_unanswered(struct hm_store_replica *replica)
{
    replica->is_pulling = false;
    replica->next_time = 0;
    replica->next_cell = 0;
    hm_buf_clear(&replica->next_key);
}

void hm_store_replica_refused(struct hm_store_replica *replica, uint64_t now_ms)
{
    bool was_ahead = HM_STORE_MS(replica->last) > now_ms + HM_STORE_AHEAD_MS;
    /* The local clock is not at fault if a peer is also ahead. */
    for (size_t i = 0; i < replica->peer_count; i++) {
        was_ahead &= HM_STORE_MS(replica->peers[i].reported) <= now_ms + HM_STORE_AHEAD_MS;
    }
    hm_store_replica_unanswered(replica);
    replica->must_copy |= was_ahead;
}

/* ---- periodic maintenance ---- */

static void forget_deletions(struct hm_store_replica *replica, uint64_t now_ms)
{
    uint64_t until =
        hm_min(replica->vector.stable, HM_STORE_TIME(now_ms - hm_min(now_ms, HM_STORE_FORGET_MS)));
    sqlite3_stmt *statement =
        hm_store_sql(&replica->file, "SELECT 1 FROM kept WHERE ends = 0 AND time <= ? LIMIT 1", "i",
                     (int64_t)until);
    if (hm_store_step(&replica->file, statement)) {
        sqlite3_reset(statement);
        open_transaction(replica);
        replica->vector.forgotten = hm_max(replica->vector.forgotten, until);
        hm_store_step(&replica->file,
                      hm_store_sql(&replica->file,
                                   "DELETE FROM kept WHERE rowid IN (SELECT rowid FROM kept WHERE "
                                   "ends = 0 AND time <= ? LIMIT 10000)",
                                   "i", (int64_t)until));
    }
}

uint64_t hm_store_replica_last_end(struct hm_store_replica *replica, uint64_t now_ms)
{
    sqlite3_stmt *statement = hm_store_sql(
        &replica->file,
        "SELECT max(ends) FROM kept WHERE ends > 0 AND ends <= ? AND ends < 9223372036854775807",
        "i", (int64_t)now_ms);
    uint64_t ends = 0;
    if (hm_store_step(&replica->file, statement)) {
        ends = (uint64_t)sqlite3_column_int64(statement, 0);
        sqlite3_reset(statement);
    }
    return ends;
}

/* Deletes expired rows, once every replica has received all changes that could extend their TTL. */
static void delete_ended(struct hm_store_replica *replica, uint64_t now_ms)
{
    int64_t until = (int64_t)hm_min(HM_STORE_MS(replica->vector.stable), now_ms);
    for (size_t i = 0; i < EXPIRY_BATCH; i++) {
        sqlite3_stmt *statement = hm_store_sql(
            &replica->file,
            "SELECT key FROM kept WHERE ends > 0 AND ends < ? AND ends < 9223372036854775807", "i",
            until);
        if (!hm_store_step(&replica->file, statement)) {
            return;
        }
        struct hm_store_row deleted = {.cells_count = 1};
        deleted.key = hm_arena_copy(&replica->arena, hm_store_column(statement, 0));
        deleted.cells = hm_arena_alloc(&replica->arena, 1, sizeof *deleted.cells);
        sqlite3_reset(statement);
        write_own_change(replica, now_ms, ROW_HAS_ENDED, &deleted);
    }
}

/* Returns true if this replica has diverged: two peers have the same changes as this replica,
 * and agree with each other on different rows. */
static bool has_diverged(const struct hm_store_replica *replica)
{
    for (size_t i = 0; i < replica->peer_count; i++) {
        for (size_t j = 0; j < i; j++) {
            const struct hm_store_replica_peer *a = &replica->peers[i];
            const struct hm_store_replica_peer *b = &replica->peers[j];
            if (a->differs && b->differs && a->vector.sum == b->vector.sum) {
                return true;
            }
        }
    }
    return false;
}

void hm_store_replica_tick(struct hm_store_replica *replica, uint64_t now_ms)
{
    const struct hm_store_vector *all[HM_STORE_REPLICAS_MAX + 1] = {&replica->vector};
    size_t count = 1;
    bool is_first = true;
    if (replica->must_copy && replica->peer_count == 0) {
        read_again(replica, now_ms); /* there is no replica to copy from */
    }
    if (replica->must_copy) {
        return;
    }
    raise_local_version(replica, now_ms);
    HM_EACH(replica->peers, replica->peer_count, other) {
        if (other->contact_ms) {
            all[count++] = &other->vector;
        }
        is_first &=
            other->number > replica->number || other->contact_ms + CONTACT_TIMEOUT_MS < now_ms;
    }
    if (count == replica->peer_count + 1) {
        replica->vector.stable = hm_max(replica->vector.stable, hm_vector_stable(all, count));
        forget_deletions(replica, now_ms);
        if (hm_vector_trim(&replica->vector, all, count, HM_STORE_TIME(HM_STORE_FORGET_MS))) {
            open_transaction(replica);
        }
    }
    if (is_first) {
        delete_ended(replica, now_ms);
    }
    if (has_diverged(replica)) {
        replica->must_copy = true;
        hm_store_replica_unanswered(replica);
        for (size_t i = 0; i < replica->peer_count; i++) {
            replica->peers[i].differs = false;
        }
    }
}
