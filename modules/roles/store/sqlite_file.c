#include "modules/roles/store/sqlite_file.h"
#include "modules/roles/store/row_merge.h"

#include <hivemind/base.h>
#include <hivemind/system.h>

#include <stdarg.h>

/* The view `rows`, for SQL tools that lack the function fields(). It decodes the store_row
 * message in `cells` in pure SQL. Each step reads byte `b` at offset `at`, which belongs to
 * field `n`: negative for the message header, then name, value, row, time and writer of each
 * cell. `v` accumulates a varint (7 bits per byte, 128 set in all but the last), which for a
 * name or value is the length. `head` is the row timestamp of the first cell; only cells that
 * match it are shown. */
/* clang-format off */
#define DIGIT(at, n) "instr('123456789ABCDEF', substr(hex(substr(cells, " at ", 1)), " n ", 1))"
#define BYTE(at)     DIGIT(at, "1") " * 16 + " DIGIT(at, "2")
#define NUMBER       "(v | ((b & 127) << s))"
#define NEXT         "at + 1 + iif(b < 128 AND n >= 0 AND n % 5 < 2, " NUMBER ", 0)"
#define TEXT(n)      "max(iif(n % 5 = " n ", CAST(substr(cells, at + 1, " NUMBER ") AS TEXT), NULL))"
#define VIEW                                                                                      \
    "VIEW IF NOT EXISTS rows AS "                                                                 \
    "SELECT key, (WITH RECURSIVE bytes(at, n, v, s, b, head) AS ("                                \
      "SELECT 1, -4, 0, 0, " BYTE("1") ", 0 UNION ALL "                                           \
      "SELECT " NEXT ", n + (b < 128), iif(b < 128, 0, " NUMBER "), iif(b < 128, 0, s + 7), "     \
        BYTE(NEXT) ", iif(n = 2 AND b < 128, " NUMBER ", head) "                                  \
        "FROM bytes WHERE at <= length(cells)), "                                                 \
    "cell AS (SELECT " TEXT("0") " AS name, " TEXT("1") " AS value, "                             \
      "max(n % 5 = 2 AND " NUMBER " = head) AS is_shown "                                         \
      "FROM bytes WHERE n >= 0 AND b < 128 GROUP BY n / 5) "                                      \
    "SELECT '{' || coalesce(group_concat(name || ':' || value), '') || '}' "                      \
      "FROM cell WHERE name <> '' AND value <> '' AND is_shown) AS row "                          \
    "FROM kept WHERE " HM_STORE_ROW_IS_LIVE
/* clang-format on */

/* `ends` is the result of hm_row_ends_ms. With Debian's default for secure_delete, deleting a
 * row would need as much disk space as the row itself. */
static const char schema[] =
    "PRAGMA journal_mode=WAL; PRAGMA journal_size_limit=8388608; PRAGMA secure_delete=FAST; "
    "PRAGMA synchronous=FULL; PRAGMA cache_size=-2000;"
    "CREATE TABLE IF NOT EXISTS kept (key TEXT PRIMARY KEY, cells BLOB NOT NULL, time INTEGER NOT "
    "NULL, ends INTEGER NOT NULL);CREATE INDEX IF NOT EXISTS by_time ON kept (time, key);CREATE "
    "INDEX IF NOT EXISTS "
    "by_end ON kept (ends, time) WHERE ends < 9223372036854775807;CREATE TABLE IF NOT EXISTS "
    "replica (id INTEGER PRIMARY KEY, vector BLOB NOT NULL);";
static const char create_view[] = "CREATE " VIEW;

/* Implements two SQL functions. fields(cells) returns a row's fields as JSON. fields(cells,
 * name) returns one value for sorting, or NULL unless it is a number, string or boolean. */
static void read_fields(sqlite3_context *context, int count, sqlite3_value **values)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_store_message message;
    HM_LOCAL(hm_buf, text);
    struct hm_bytes cells = {sqlite3_value_blob(values[0]), (size_t)sqlite3_value_bytes(values[0])};
    if (hm_store_decode(cells, HM_KIND_store_row, &arena, &message) != HM_OK) {
        sqlite3_result_error_code(context, SQLITE_CORRUPT);
        return;
    }
    json_auto_t *value = NULL;
    if (count > 1) {
        /* Never read `cells` as text: SQLite would convert the value and free its bytes. */
        const char *name = (const char *)sqlite3_value_text(values[1]);
        value = hm_row_value(&message.store_row, hm_bytes_of_text(name ? name : ""));
    }
    if (count == 1) {
        hm_row_print(&message.store_row, &text);
        sqlite3_result_text(context, (const char *)text.data, (int)text.size, SQLITE_TRANSIENT);
    } else if (json_is_string(value)) {
        size_t size = hm_min(json_string_length(value), HM_STORE_SORTED_BYTES);
        sqlite3_result_text(context, json_string_value(value), (int)size, SQLITE_TRANSIENT);
    } else if (json_is_real(value)) {
        sqlite3_result_double(context, json_real_value(value));
    } else if (json_is_integer(value) || json_is_boolean(value)) {
        sqlite3_result_int64(context, json_is_true(value) + json_integer_value(value));
    }
}

static enum hm_status status_of(int error)
{
    switch (error & 0xff) {
    case SQLITE_OK:
        return HM_OK;
    case SQLITE_FULL:
        return HM_NO_SPACE;
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
        return HM_DAMAGED;
    case SQLITE_INTERRUPT:
        return HM_TIMEOUT;
    default:
        return HM_IO;
    }
}

enum hm_status hm_store_file_open(struct hm_store_file *file, const char *path, bool writes)
{
    *file = (struct hm_store_file){0};
    file->error = sqlite3_open_v2(
        path, &file->db,
        SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_URI |
            (writes ? SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE : SQLITE_OPEN_READONLY),
        NULL);
    for (int count = 1; count <= 2 && file->error == SQLITE_OK; count++) {
        file->error = sqlite3_create_function(file->db, "fields", count,
                                              SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS,
                                              NULL, read_fields, NULL, NULL);
    }
    if (file->error == SQLITE_OK) {
        sqlite3_busy_timeout(file->db, 1000);
        file->error = sqlite3_exec(file->db, writes ? schema : "SELECT 1 FROM kept LIMIT 1", NULL,
                                   NULL, NULL);
    }
    enum hm_status status = status_of(file->error);
    if (status != HM_OK) {
        hm_store_file_close(file);
    } else if (writes) { /* only SQL tools need the view, so a full disk is not an error */
        sqlite3_exec(file->db, create_view, NULL, NULL, NULL);
    }
    return status;
}

void hm_store_file_close(struct hm_store_file *file)
{
    for (size_t i = 0; i < HM_STORE_STATEMENTS_MAX; i++) {
        sqlite3_finalize(file->prepared[i].statement);
    }
    sqlite3_close(file->db);
    *file = (struct hm_store_file){0};
}

static int is_late(void *until_us)
{
    return hm_thread_cpu_us() > *(const uint64_t *)until_us;
}

void hm_store_file_limit(struct hm_store_file *file, uint32_t ms)
{
    file->until_us = hm_thread_cpu_us() + ms * 1000u;
    sqlite3_progress_handler(file->db, 500, ms ? is_late : NULL, &file->until_us);
}

static void remember_error(struct hm_store_file *file, int error)
{
    if (error != SQLITE_OK && file->error == SQLITE_OK) {
        file->error = error;
    }
}

sqlite3_stmt *hm_store_sql(struct hm_store_file *file, const char *sql, const char *types, ...)
{
    size_t i = 0;
    va_list values;
    while (file->prepared[i].sql && file->prepared[i].sql != sql) {
        i++;
        HM_ASSERT(i < HM_STORE_STATEMENTS_MAX);
    }
    if (!file->prepared[i].sql) {
        int error = sqlite3_prepare_v3(file->db, sql, -1, SQLITE_PREPARE_PERSISTENT,
                                       &file->prepared[i].statement, NULL);
        remember_error(file, error);
        if (error != SQLITE_OK) {
            return NULL;
        }
        file->prepared[i].sql = sql;
    }
    sqlite3_stmt *statement = file->prepared[i].statement;
    va_start(values, types);
    for (int at = 1; *types; types++, at++) {
        if (*types == 'i') {
            sqlite3_bind_int64(statement, at, va_arg(values, int64_t));
            continue;
        }
        struct hm_bytes bytes = va_arg(values, struct hm_bytes);
        const void *data = bytes.data ? (const void *)bytes.data : "";
        if (*types == 't') {
            sqlite3_bind_text(statement, at, data, (int)bytes.size, SQLITE_STATIC);
        } else {
            sqlite3_bind_blob(statement, at, data, (int)bytes.size, SQLITE_STATIC);
        }
    }
    va_end(values);
    return statement;
}

bool hm_store_step(struct hm_store_file *file, sqlite3_stmt *statement)
{
    int result = statement && file->error == SQLITE_OK ? sqlite3_step(statement) : SQLITE_DONE;
    if (result == SQLITE_ROW) {
        return true;
    }
    remember_error(file, result == SQLITE_DONE ? SQLITE_OK : result);
    sqlite3_reset(statement);
    return false;
}

bool hm_store_has_row(struct hm_store_file *file, struct hm_bytes key, int64_t now_ms)
{
    sqlite3_stmt *statement =
        hm_store_sql(file, "SELECT 1 FROM kept WHERE key = ? AND ends > ?", "ti", key, now_ms);
    bool exists = hm_store_step(file, statement);
    sqlite3_reset(statement);
    return exists;
}

void hm_store_run(struct hm_store_file *file, const char *sql)
{
    hm_store_step(file, hm_store_sql(file, sql, ""));
}

struct hm_bytes hm_store_column(sqlite3_stmt *statement, int column)
{
    const void *data = sqlite3_column_blob(statement, column);
    return (struct hm_bytes){data, (size_t)sqlite3_column_bytes(statement, column)};
}

enum hm_status hm_store_file_error(struct hm_store_file *file)
{
    enum hm_status status = status_of(file->error);
    file->error = SQLITE_OK;
    return status;
}

struct hm_store_row hm_store_read_row(struct hm_store_file *file, sqlite3_stmt *statement,
                                      struct hm_arena *arena)
{
    struct hm_store_message message;
    struct hm_bytes cells = hm_arena_copy(arena, hm_store_column(statement, 0));
    if (hm_store_decode(cells, HM_KIND_store_row, arena, &message) == HM_OK) {
        return message.store_row;
    }
    file->error = SQLITE_CORRUPT;
    return (struct hm_store_row){0};
}
