/* Writes the lines of `hivemind store export` to a dataset, in batches. */
#pragma once

#include "modules/roles/store/messages.h"

#include <hivemind/base.h>
#include <hivemind/json.h>

constexpr uint32_t HM_IMPORT_BATCH_ROWS_MAX = 500;

/* Changes that one request writes atomically. Set the first three fields, and zero the others. */
struct hm_import_batch {
    struct hm_cli *cli;
    struct hm_name dataset;
    uint32_t count_max; /* at most HM_IMPORT_BATCH_ROWS_MAX */
    uint32_t count;
    struct hm_store_change changes[HM_IMPORT_BATCH_ROWS_MAX];
    uint64_t lines[HM_IMPORT_BATCH_ROWS_MAX]; /* the line number of each change */
    size_t bytes;                             /* the size of these lines */
    struct hm_arena arena;                    /* owns the keys and rows of the changes */
    /* The totals of all batches. A row in several parts counts as one row. */
    uint64_t row_count;
    uint64_t refused_count;
};

/* Parses a line into `arena`: a change as in an HTTP request, or a further part of an exported row.
 * Returns false for any other JSON, and for null. */
[[nodiscard]] bool hm_import_parse(const json_t *line, struct hm_arena *arena,
                                   struct hm_store_change *out);
/* Returns true if the row of a line has expired, or would expire during the write. */
bool hm_import_has_expired(const json_t *line);

bool hm_import_batch_has_room(const struct hm_import_batch *batch, size_t line_bytes);
/* Adds a copy of the change. The batch must be empty, or have room. */
void hm_import_batch_add(struct hm_import_batch *batch, const struct hm_store_change *change,
                         uint64_t line, size_t line_bytes);
/* Writes the changes, and empties the batch. Names and counts each line that the store refuses.
 * Returns an exit code for any other error, such as a full disk. */
[[nodiscard]] int hm_import_batch_write(struct hm_import_batch *batch);
void hm_import_batch_fini(struct hm_import_batch *batch);

/* `hivemind store import`. */
int hm_store_run_import(struct hm_cli *cli);
