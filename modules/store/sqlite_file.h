/* The file of a dataset, by SQLite: a table `kept` with all rows, also deleted ones, and a view
 * `rows` for readers. One connection writes and checkpoints (where two do, SQLite before 3.51.3 can
 * lose commits); others only read. */
#pragma once

#include "core/wire/message.h"

#include <sqlite3.h>

#define HM_STORE_STATEMENTS_MAX 24
#define HM_STORE_SORTED_BYTES   100u /* of a text, which count when rows are sorted by it */
/* Selects the rows that are there, and have not ended. */
#define HM_STORE_IS_THERE "ends > CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER)"

struct hm_store_file {
    sqlite3 *db;
    struct {
        const char *sql; /* compared as a pointer */
        sqlite3_stmt *statement;
    } prepared[HM_STORE_STATEMENTS_MAX];
    /* The first error since hm_store_file_error was called. Until then no statement runs any more:
     * SQLite may have rolled the transaction back by itself, as on a full disk, and each later
     * statement would be a transaction of its own. */
    int error;
    uint64_t until_us; /* of hm_store_file_limit */
};

/* Opens the file, and makes it if `writes`. HM_DAMAGED: it is no such file; the others as for
 * hm_store_file_error. After a failure there is nothing to close. */
HM_MUST_USE enum hm_status hm_store_file_open(struct hm_store_file *file, const char *path,
                                              bool writes);
void hm_store_file_close(struct hm_store_file *file);

/* From now on a SELECT that is not done after so many milliseconds ends with HM_TIMEOUT; 0: none.
 * The file has to stay where it is meanwhile. */
void hm_store_file_limit(struct hm_store_file *file, uint32_t ms);

/* Prepares a statement, a literal, and binds its parameters: `types` has a letter for each, i for
 * an int64_t, t for the struct hm_bytes of a text, b for that of a blob. They have to stay as they
 * are until the statement has ended. */
sqlite3_stmt *hm_store_sql(struct hm_store_file *file, const char *sql, const char *types, ...);
/* Gives the next row; false: there is none, or there was an error. The statement has then ended.
 * Who does not need all rows calls sqlite3_reset. */
bool hm_store_step(struct hm_store_file *file, sqlite3_stmt *statement);
/* Is this row there for readers? */
bool hm_store_has_row(struct hm_store_file *file, struct hm_bytes key, int64_t now_ms);
/* Runs a statement that returns no rows. */
void hm_store_run(struct hm_store_file *file, const char *sql);
struct hm_bytes hm_store_column(sqlite3_stmt *statement, int column);
/* The outcome of all statements since the last call: HM_OK, HM_NO_SPACE, HM_DAMAGED,
 * HM_TIMEOUT or HM_IO. */
HM_MUST_USE enum hm_status hm_store_file_error(struct hm_store_file *file);
/* The row that a statement has found, with its cells in the first column; it lives in `arena`. One
 * that cannot be read is empty, and an error of the file. */
struct hm_store_row hm_store_read_row(struct hm_store_file *file, sqlite3_stmt *statement,
                                      struct hm_arena *arena);
