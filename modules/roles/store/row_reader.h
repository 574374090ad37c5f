/* Serves client reads from a dataset's file, as JSON. */
#pragma once

#include "modules/roles/store/sqlite_file.h"

/* Appends the response to a read: {"key", "row", "version"} for a single row, otherwise {"rows":
 * [..], "version"}, with "more": true if it is truncated. In a change feed, a deleted row is
 * null. `has` is the replica's version vector from before the call, so the response is at least
 * that new. Errors:
 * - HM_NOT_FOUND: the row, or the cursor row of a list sorted by a field, does not exist.
 * - HM_COMPACTED: the changes include purged tombstones or exceed one response, so the client
 *  must read all rows again.
 * - HM_TIMEOUT: the limit set by hm_store_file_limit was exceeded. */
HM_MUST_USE enum hm_status hm_reader_answer(struct hm_store_file *file,
                                            const struct hm_store_vector *has,
                                            const struct hm_store_read *read,
                                            const struct hm_store_vector *since, int64_t now_ms,
                                            struct hm_buf *out);

/* Runs a SELECT and appends {"columns": [..], "rows": [[..]]}. Call only in a child process
 * (query_process.h). Returns HM_BAD_ARGUMENT, with the reason in `why`, if the statement is
 * invalid, is not read-only, takes more than a second, or returns too much data. */
HM_MUST_USE enum hm_status hm_reader_query(struct hm_store_file *file, struct hm_bytes sql,
                                           struct hm_buf *out, struct hm_buf *why);
