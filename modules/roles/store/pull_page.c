#include "modules/roles/store/pull_page.h"
#include "modules/roles/store/row_merge.h"

#include <hivemind/base.h>

#define PAGE_ROWS 8192u /* maximum number of rows scanned per pull response */

/* Appends as many as fit of the row's cells that the requester lacks. Returns false if cells
 * remain, starting at `*first`. */
static bool add_row(struct hm_arena *arena, const struct hm_store_pull *pull,
                    struct hm_store_pulled *out, const struct hm_store_row *row, uint32_t *first,
                    size_t *bytes)
{
    struct hm_store_row lacked = hm_row_missing_cells(row, &pull->has, arena);
    uint32_t from = *first;
    for (; *first < lacked.cells_count; ++*first) {
        const struct hm_store_cell *cell = &lacked.cells[*first];
        size_t size = cell->name.size + cell->value.size + 40;
        if (*bytes && *bytes + size > HM_PULL_PAGE_BYTES) {
            break;
        }
        *bytes += size;
    }
    if (*first > from) {
        *bytes += row->key.size;
        out->rows[out->rows_count++] =
            (struct hm_store_row){row->key, lacked.cells + from, *first - from};
    }
    return *first >= lacked.cells_count;
}

void hm_pull_page_fill(struct hm_store_file *file, const struct hm_store_pull *pull, uint64_t after,
                       struct hm_arena *arena, struct hm_store_pulled *out)
{
    size_t bytes = 0;
    int64_t time = (int64_t)hm_max(after + 1, pull->next_time);
    sqlite3_stmt *statement = hm_store_sql(
        file, "SELECT cells, key, time FROM kept WHERE (time, key) >= (?, ?) ORDER BY time, key",
        "it", time, pull->next_key);
    out->rows = hm_arena_alloc(arena, PAGE_ROWS, sizeof *out->rows);
    for (uint32_t seen = 0; hm_store_step(file, statement); seen++) {
        struct hm_store_row row = hm_store_read_row(file, statement, arena);
        uint64_t row_time = (uint64_t)sqlite3_column_int64(statement, 2);
        row.key = hm_arena_copy(arena, hm_store_column(statement, 1));
        bool is_continuation =
            row_time == pull->next_time && hm_bytes_equal(row.key, pull->next_key);
        uint32_t first = is_continuation ? pull->next_cell : 0;
        if (seen == PAGE_ROWS || !add_row(arena, pull, out, &row, &first, &bytes)) {
            out->next_time = row_time;
            out->next_key = row.key;
            out->next_cell = first;
            sqlite3_reset(statement);
            return;
        }
    }
}
