/* A dataset's SQLite file. The table `kept` holds all rows, including tombstones, and the view
 * `rows` is for readers. Only one connection writes and checkpoints, because SQLite before
 * 3.51.3 can lose commits if two do. */
#pragma once

#include "modules/roles/store/messages.h"

#include <sqlite3.h>

#define HM_STORE_STATEMENTS_MAX 24
/* Number of leading bytes of a string that are used for sorting. */
#define HM_STORE_SORTED_BYTES 100u
/* SQL condition for rows that exist and have not expired. */
#define HM_STORE_ROW_IS_LIVE "ends > CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER)"

struct hm_store_file {
    sqlite3 *db;
    struct {
        const char *sql; /* the statement's text; the cache compares the pointer, not the content */
        sqlite3_stmt *statement;
    } prepared[HM_STORE_STATEMENTS_MAX];
    /* The first error since the last hm_store_file_error. While it is set, no statement runs:
     * SQLite may have rolled back the transaction, for example on a full disk, and later
     * statements would autocommit. */
    int error;
    uint64_t until_us; /* CPU time deadline from hm_store_file_limit */
};

/* Opens the file, and creates it if `writes` is set. Returns HM_DAMAGED if it is not a valid
 * database, or another error of hm_store_file_error. After a failure there is nothing to close. */
HM_MUST_USE enum hm_status hm_store_file_open(struct hm_store_file *file, const char *path,
                                              bool writes);
void hm_store_file_close(struct hm_store_file *file);

/* Makes statements fail with HM_TIMEOUT after `ms` milliseconds of CPU time from now; 0 disables
 * the limit. `*file` must not move in memory meanwhile. */
void hm_store_file_limit(struct hm_store_file *file, uint32_t ms);

/* Prepares and caches a statement, which must be a literal, and binds its parameters. `types`
 * has one letter per parameter: i for int64_t, t for text and b for a blob (both struct
 * hm_bytes). The bytes must stay valid until the statement finishes. */
sqlite3_stmt *hm_store_sql(struct hm_store_file *file, const char *sql, const char *types, ...);
/* Steps to the next row. Returns false, and resets the statement, at the end or on error. A
 * caller that stops early must call sqlite3_reset. */
bool hm_store_step(struct hm_store_file *file, sqlite3_stmt *statement);
/* Returns true if the row exists and has not expired. */
bool hm_store_has_row(struct hm_store_file *file, struct hm_bytes key, int64_t now_ms);
/* Runs a statement that returns no rows. */
void hm_store_run(struct hm_store_file *file, const char *sql);
struct hm_bytes hm_store_column(sqlite3_stmt *statement, int column);
/* Returns and clears the first error since the last call: HM_OK, HM_NO_SPACE, HM_DAMAGED,
 * HM_TIMEOUT or HM_IO. */
HM_MUST_USE enum hm_status hm_store_file_error(struct hm_store_file *file);
/* Decodes the row in the statement's first column into `arena`. If the data is corrupt, sets the
 * file's error and returns an empty row. */
struct hm_store_row hm_store_read_row(struct hm_store_file *file, sqlite3_stmt *statement,
                                      struct hm_arena *arena);
