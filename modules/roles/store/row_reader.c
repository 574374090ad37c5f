#include "modules/roles/store/row_reader.h"
#include "modules/roles/store/query_process.h"
#include "modules/roles/store/row_merge.h"

#include <hivemind/base.h>
#include <hivemind/json.h>

#include <math.h>
#include <string.h>

#define ANSWER_BYTES_MAX (900u << 10)
/* Maximum rows per response; an entry takes more than 20 bytes. */
#define ANSWER_ROWS_MAX (ANSWER_BYTES_MAX / 20)
#define POLL_GAP_MS     3000 /* allowance for the gap between two polls, plus one expiry check */

/* A row of this size is within all limits, because the shortest field is "a":1 and a comma. */
static constexpr size_t SMALL_ROW_BYTES = (size_t)HM_ROW_FIELDS_MAX * 6;

/* Appends a row, preceded by a comma if needed. The caller adds the closing brace. */
static void add_row(struct hm_buf *out, struct hm_bytes key, struct hm_bytes row)
{
    bool is_first = out->size == 0 || out->data[out->size - 1] == '[';
    hm_buf_append_text(out, is_first ? "{\"key\":" : ",{\"key\":");
    hm_row_quote(key, out);
    hm_buf_append_text(out, ",\"row\":");
    hm_buf_append(out, row.data, row.size);
}

static void end_answer(struct hm_buf *out, const struct hm_store_vector *has)
{
    hm_buf_append_text(out, ",\"version\":\"");
    hm_vector_print(has, out);
    hm_buf_append_text(out, "\"}");
}

/* Like add_row, for the part of a row that follows the field `after` (see HM_STORE_READ_IN_PARTS).
 * Sets `next` to the `after` of the next part, if there is one. Returns false if the row does not
 * exist. */
static bool add_part(struct hm_store_file *file, struct hm_bytes key, struct hm_bytes after,
                     int64_t now_ms, struct hm_buf *next, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    sqlite3_stmt *statement =
        hm_store_sql(file, "SELECT cells FROM kept WHERE key = ? AND ends > ?", "ti", key, now_ms);
    if (!hm_store_step(file, statement)) {
        return false;
    }
    struct hm_store_row row = hm_store_read_row(file, statement, &arena);
    sqlite3_reset(statement);
    add_row(out, key, (struct hm_bytes){});
    hm_buf_set(next, hm_row_print_part(&row, after, out));
    return true;
}

static void add_part_cursor(struct hm_buf *out, const struct hm_buf *next)
{
    if (next->size) {
        hm_buf_append_text(out, ",\"after_field\":");
        hm_row_quote(hm_buf_view(next), out);
    }
}

static enum hm_status answer_part(struct hm_store_file *file, const struct hm_store_vector *has,
                                  const struct hm_store_read *read, int64_t now_ms,
                                  struct hm_buf *out)
{
    HM_LOCAL(hm_buf, next);
    bool exists = add_part(file, read->key, read->after, now_ms, &next, out);
    enum hm_status status = hm_store_file_error(file);
    if (status != HM_OK || !exists) {
        return status == HM_OK ? HM_NOT_FOUND : status;
    }
    add_part_cursor(out, &next);
    end_answer(out, has);
    return HM_OK;
}

static enum hm_status answer_one(struct hm_store_file *file, const struct hm_store_vector *has,
                                 struct hm_bytes key, int64_t now_ms, struct hm_buf *out)
{
    sqlite3_stmt *statement = hm_store_sql(
        file, "SELECT fields(cells) FROM kept WHERE key = ? AND ends > ?", "ti", key, now_ms);
    if (!hm_store_step(file, statement)) {
        enum hm_status status = hm_store_file_error(file);
        return status == HM_OK ? HM_NOT_FOUND : status;
    }
    add_row(out, key, hm_store_column(statement, 0));
    sqlite3_reset(statement);
    end_answer(out, has);
    return HM_OK;
}

/* Selects the rows with a key prefix between two cursor keys, in reverse order for `last`. When
 * sorting by a field, only the keys are sorted, and only as many as fit into a response. The
 * cursor filter is applied outside the subquery: LIMIT -1 makes SQLite evaluate each row only
 * once. SQLite seeks to only one lower bound, so the higher bound is computed, and the + keeps the
 * other term from being used instead. */
static sqlite3_stmt *select_rows(struct hm_store_file *file, const struct hm_store_read *read,
                                 struct hm_buf *end, struct hm_buf *by, int64_t now_ms)
{
#define KEYED                                                                     \
    "SELECT key, fields(cells) FROM kept WHERE key >= max(?1, ?2) AND +key > ?2 " \
    "AND key < ?3 AND ends > ?4 ORDER BY "
#define SORT_VALUE     "ifnull(fields(cells, ?1), -9e999)"
#define SORT_KEY_OF(n) "((SELECT " SORT_VALUE " FROM kept WHERE key = " n " AND ends > ?4), " n ")"
#define SORTED_ROWS                                                                            \
    "SELECT key, (SELECT fields(cells) FROM kept WHERE key = list.key) FROM (SELECT key FROM " \
    "(SELECT key, " SORT_VALUE                                                                 \
    " AS place FROM kept WHERE key >= ?2 AND key < ?3 AND ends > ?4 LIMIT "                    \
    "-1) WHERE (?5 = '' OR (place, key) > " SORT_KEY_OF(                                       \
        "?5") ") AND (?6 = '' OR (place, key) < " SORT_KEY_OF("?6") ") ORDER BY "
    int64_t max_rows = hm_min(read->max_count ? read->max_count : UINT32_MAX, ANSWER_ROWS_MAX);
    hm_buf_append(end, read->key.data, read->key.size);
    hm_put_u8(end, 0xff); /* 0xff sorts after all UTF-8 text */
    if (read->by.size) {
        hm_row_quote(read->by, by);
        return hm_store_sql(file,
                            read->last ? SORTED_ROWS "place DESC, key DESC LIMIT ?7) AS list"
                                       : SORTED_ROWS "place, key LIMIT ?7) AS list",
                            "tttitti", hm_buf_view(by), read->key, hm_buf_view(end), now_ms,
                            read->after, read->before, max_rows);
    }
    if (read->before.size && hm_bytes_compare(read->before, hm_buf_view(end)) < 0) {
        hm_buf_set(end, read->before);
    }
    return hm_store_sql(file, read->last ? KEYED "key DESC LIMIT ?" : KEYED "key LIMIT ?", "tttii",
                        read->key, read->after, hm_buf_view(end), now_ms, max_rows);
}

/* Reverses the rows of a response. `ends` holds the end offset of each row. */
static void reverse_rows(struct hm_buf *out, size_t start, const size_t *ends, size_t count)
{
    HM_LOCAL(hm_buf, rows);
    hm_buf_append(&rows, out->data + start, out->size - start);
    out->size = start;
    for (size_t i = count; i-- > 0;) {
        size_t from = i > 0 ? ends[i - 1] + 1 : start; /* skip the comma before the row */
        hm_buf_append_text(out, out->size > start ? "," : "");
        hm_buf_append(out, rows.data + (from - start), ends[i] - from);
    }
}

static enum hm_status answer_list(struct hm_store_file *file, const struct hm_store_vector *has,
                                  const struct hm_store_read *read, int64_t now_ms,
                                  struct hm_buf *out)
{
    HM_LOCAL(hm_buf, end);
    HM_AUTO_FREE size_t *ends = NULL;
    size_t count = 0;
    HM_LOCAL(hm_buf, by);
    if (read->by.size && ((read->after.size && !hm_store_has_row(file, read->after, now_ms)) ||
                          (read->before.size && !hm_store_has_row(file, read->before, now_ms)))) {
        enum hm_status status = hm_store_file_error(file);
        return status == HM_OK ? HM_NOT_FOUND : status;
    }
    sqlite3_stmt *statement = select_rows(file, read, &end, &by, now_ms);
    bool more = false;
    bool reads_parts = !read->last && read->max_count == HM_STORE_READ_IN_PARTS;
    HM_LOCAL(hm_buf, next_part);
    hm_buf_append_text(out, "{\"rows\":[");
    size_t empty = out->size;
    while (!more && hm_store_step(file, statement)) {
        struct hm_bytes row = hm_store_column(statement, 1);
        more = out->size + row.size > ANSWER_BYTES_MAX && out->size > empty;
        if (more) {
            break;
        }
        struct hm_bytes key = hm_store_column(statement, 0);
        if (!reads_parts || row.size <= SMALL_ROW_BYTES) {
            add_row(out, key, row);
        } else if (!add_part(file, key, (struct hm_bytes){}, now_ms, &next_part, out)) {
            break; /* a read error, because the list's statement keeps the row visible */
        }
        hm_buf_append_text(out, "}");
        HM_APPEND(ends, count) = out->size;
        more = next_part.size > 0;
    }
    sqlite3_reset(statement);
    if (read->last) {
        reverse_rows(out, empty, ends, count);
    }
    hm_buf_append_text(out, more ? "],\"more\":true" : "]");
    add_part_cursor(out, &next_part);
    end_answer(out, has);
    return hm_store_file_error(file);
}

/* Adds the rows that have expired since a version but are not deleted yet. A long-polling client
 * gets only the rows that expired within one poll and the gap before it. */
static void add_ended(struct hm_store_file *file, const struct hm_store_read *read,
                      const struct hm_store_vector *since, int64_t now_ms, struct hm_buf *out)
{
    uint64_t after = since->stable;
    for (uint32_t i = 0; i < since->writers_count; i++) {
        after = hm_max(after, since->writers[i].wrote);
    }
    uint64_t after_ms = HM_STORE_MS(after);
    if (read->wait_ms) {
        after_ms = hm_max(after_ms, (uint64_t)now_ms - read->wait_ms - POLL_GAP_MS);
    }
    sqlite3_stmt *statement = hm_store_sql(
        file, "SELECT key FROM kept WHERE ends > ? AND ends <= ? AND ends < 9223372036854775807",
        "ii", (int64_t)after_ms, now_ms);
    while (out->size <= ANSWER_BYTES_MAX && hm_store_step(file, statement)) {
        struct hm_bytes key = hm_store_column(statement, 0);
        if (hm_bytes_has_prefix(key, read->key)) {
            add_row(out, key, hm_bytes_of_text("null}"));
        }
    }
    sqlite3_reset(statement);
}

/* Responds with the current content of the rows that changed since a version. */
static enum hm_status answer_changes(struct hm_store_file *file, const struct hm_store_vector *has,
                                     const struct hm_store_read *read,
                                     const struct hm_store_vector *since, int64_t now_ms,
                                     struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_store_message message;
    if (hm_vector_needs_copy(has, since) || !hm_vector_knows(has, since)) {
        return HM_COMPACTED;
    }
    uint64_t after = hm_vector_lacks_after(has, since);
    sqlite3_stmt *statement =
        hm_store_sql(file,
                     "SELECT key, cells, iif(ends > ?, fields(cells), 'null') FROM kept WHERE time "
                     "> ? ORDER BY time",
                     "ii", now_ms, (int64_t)hm_min(after, INT64_MAX));
    hm_buf_append_text(out, "{\"rows\":[");
    while (after != UINT64_MAX && hm_store_step(file, statement)) {
        struct hm_bytes key = hm_store_column(statement, 0);
        if (!hm_bytes_has_prefix(key, read->key) ||
            hm_store_decode(hm_store_column(statement, 1), HM_KIND_store_row, &arena, &message) !=
                HM_OK ||
            !hm_row_missing_cells(&message.store_row, since, &arena).cells_count) {
            continue;
        }
        add_row(out, key, hm_store_column(statement, 2));
        hm_buf_append_text(out, "}");
        hm_arena_clear(&arena);
        if (out->size > ANSWER_BYTES_MAX) {
            sqlite3_reset(statement);
            return HM_COMPACTED;
        }
    }
    add_ended(file, read, since, now_ms, out);
    if (out->size > ANSWER_BYTES_MAX) {
        return HM_COMPACTED;
    }
    hm_buf_append_text(out, "]");
    end_answer(out, has);
    return hm_store_file_error(file);
}

enum hm_status hm_reader_answer(struct hm_store_file *file, const struct hm_store_vector *has,
                                const struct hm_store_read *read,
                                const struct hm_store_vector *since, int64_t now_ms,
                                struct hm_buf *out)
{
    if (read->since.size) {
        return answer_changes(file, has, read, since, now_ms, out);
    }
    if (read->single && read->after.size) {
        return answer_part(file, has, read, now_ms, out);
    }
    if (read->single) {
        return answer_one(file, has, read->key, now_ms, out);
    }
    return answer_list(file, has, read, now_ms, out);
}

/* ---- client SQL queries ---- */

static int authorize_action(void *, int action, const char *, const char *, const char *,
                            const char *)
{
    return action == SQLITE_SELECT || action == SQLITE_READ || action == SQLITE_RECURSIVE ||
                   action == SQLITE_FUNCTION
               ? SQLITE_OK
               : SQLITE_DENY;
}

static void add_value(sqlite3_stmt *statement, int column, struct hm_buf *out)
{
    size_t start = out->size;
    int type = sqlite3_column_type(statement, column);
    double real = sqlite3_column_double(statement, column);
    struct hm_bytes text = hm_store_column(statement, column);
    if (type == SQLITE_INTEGER) {
        hm_buf_append(out, text.data, text.size);
    } else if (type == SQLITE_FLOAT && isfinite(real)) {
        json_auto_t *json = json_real(real);
        hm_json_append(json, 0, out);
    } else if (type != SQLITE_NULL && !(text.size && memchr(text.data, 0, text.size))) {
        hm_row_quote(text, out);
    }
    if (out->size == start) { /* NULL, invalid UTF-8, or a NUL byte, which no row contains */
        hm_buf_append_text(out, "null");
    }
}

enum hm_status hm_reader_query(struct hm_store_file *file, struct hm_bytes sql, struct hm_buf *out,
                               struct hm_buf *why)
{
    sqlite3_stmt *statement = NULL;
    sqlite3_exec(
        file->db,
        "PRAGMA temp_store = MEMORY; CREATE TEMP VIEW rows AS SELECT key, fields(cells) AS "
        "row FROM main.kept WHERE " HM_STORE_ROW_IS_LIVE /* faster than the file's view */
        /* Instantiate these virtual tables before the authorizer forbids it. */
        "; SELECT 1 FROM json_each('1'), json_tree('1')",
        NULL, NULL, NULL);
    /* Otherwise fts3_tokenizer() exposes and accepts function pointers. */
    sqlite3_db_config(file->db, SQLITE_DBCONFIG_ENABLE_FTS3_TOKENIZER, 0, NULL);
    sqlite3_set_authorizer(file->db, authorize_action, NULL);
    hm_store_file_limit(file, HM_STORE_SLOW_MS);
    int result =
        sqlite3_prepare_v2(file->db, (const char *)sql.data, (int)sql.size, &statement, NULL);
    int columns = sqlite3_column_count(statement);
    hm_buf_append_text(out, "{\"columns\":[");
    for (int i = 0; i < columns; i++) {
        hm_buf_append_text(out, i ? "," : "");
        hm_row_quote(hm_bytes_of_text(sqlite3_column_name(statement, i)), out);
    }
    hm_buf_append_text(out, "],\"rows\":[");
    const char *before = "[";
    while (result == SQLITE_OK && out->size <= ANSWER_BYTES_MAX &&
           (result = sqlite3_step(statement)) == SQLITE_ROW) {
        for (int i = 0; i < columns && out->size <= ANSWER_BYTES_MAX; i++) {
            hm_buf_append_text(out, i ? "," : before);
            add_value(statement, i, out);
        }
        hm_buf_append_text(out, "]");
        before = ",[";
        result = SQLITE_OK;
    }
    hm_buf_append_text(out, "]}");
    if (out->size > ANSWER_BYTES_MAX || result == SQLITE_INTERRUPT) {
        hm_buf_append_text(why, result == SQLITE_INTERRUPT
                                    ? "the query exceeded the time limit of 1 second"
                                    : "the query result exceeds the limit of 900 KiB");
    } else if (result == SQLITE_NOMEM) {
        hm_buf_printf(why, "the query exceeded the memory limit of %u MiB",
                      HM_STORE_QUERY_BYTES >> 20);
    } else if (result != SQLITE_DONE && result != SQLITE_OK) {
        const char *reason = sqlite3_errmsg(file->db);
        hm_buf_printf(why, "%s%s", reason,
                      strncmp(reason, "no such", 7) == 0
                          ? "; the table is rows (key, row), where row is JSON"
                          : "");
    }
    sqlite3_finalize(statement);
    return why->size ? HM_BAD_ARGUMENT : HM_OK;
}
