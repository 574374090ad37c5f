#include "modules/roles/store/row_editor.h"
#include "modules/roles/store/row_merge.h"

#include <hivemind/base.h>

/* Capacity of message store_row: every replica may have set different fields. Only forged
 * changes exceed it. */
#define ROW_CELLS_MAX (HM_STORE_REPLICAS_MAX * (HM_ROW_FIELDS_MAX + 4))

static struct hm_store_row read_row(struct hm_store_file *file, struct hm_bytes key, uint64_t *time,
                                    struct hm_arena *arena)
{
    struct hm_store_row row = {};
    sqlite3_stmt *statement =
        hm_store_sql(file, "SELECT cells, time FROM kept WHERE key = ?", "t", key);
    if (hm_store_step(file, statement)) {
        row = hm_store_read_row(file, statement, arena);
        *time = (uint64_t)sqlite3_column_int64(statement, 1);
        sqlite3_reset(statement);
    }
    return row;
}

struct hm_store_row hm_row_load(struct hm_store_file *file, struct hm_bytes key,
                                struct hm_arena *arena)
{
    uint64_t time = 0;
    return read_row(file, key, &time, arena);
}

void hm_row_editor_select(struct hm_row_editor *editor, struct hm_bytes key)
{
    if (editor->key.size && hm_bytes_equal(editor->key, key)) {
        return;
    }
    hm_row_editor_save(editor);
    editor->key = key;
    editor->row = read_row(&editor->replica->file, key, &editor->time, &editor->stored);
}

/* Returns true if a client's change may result in this row. The parts of an exported row may add up
 * to what concurrent patches on all replicas can produce. */
static bool is_size_allowed(const struct hm_store_change *change, const struct hm_store_row *row)
{
    bool is_part = change->what == HM_STORE_PATCH && change->by.size == 0 &&
                   hm_text_is(change->behind, HM_STORE_MERGE);
    return hm_row_fits(row, is_part ? HM_STORE_REPLICAS_MAX : 1);
}

bool hm_row_editor_merge(struct hm_row_editor *editor, const struct hm_store_row *changes,
                         const struct hm_store_change *cause)
{
    HM_LOCAL(hm_arena, arena);
    hm_row_editor_select(editor, changes->key);
    struct hm_store_row row = editor->row;
    if (!hm_row_merge(&row, changes, editor->replica->vector.forgotten, &arena)) {
        return true;
    }
    if (row.cells_count > ROW_CELLS_MAX || (cause && !is_size_allowed(cause, &row))) {
        return false;
    }
    if (!editor->is_changed) {
        editor->stored_sum = hm_row_sum(&editor->row, editor->key);
        editor->is_changed = true;
    }
    editor->row = row;
    /* A row's timestamp never decreases, so that paging in timestamp order skips no row. */
    editor->time = hm_max(editor->time, hm_row_time(&row));
    struct hm_arena previous = editor->merged;
    editor->merged = arena;
    arena = previous;
    return true;
}

void hm_row_editor_save(struct hm_row_editor *editor)
{
    struct hm_store_replica *replica = editor->replica;
    if (editor->is_changed) {
        HM_ASSERT(replica->is_open);
        HM_LOCAL(hm_buf, cells);
        hm_store_encode(&cells, &(struct hm_store_message){.kind = HM_KIND_store_row,
                                                           .store_row = editor->row});
        replica->vector.sum ^= editor->stored_sum ^ hm_row_sum(&editor->row, editor->key);
        hm_store_step(&replica->file,
                      hm_store_sql(&replica->file,
                                   "INSERT OR REPLACE INTO kept VALUES (?, ?, ?, ?)", "tbii",
                                   editor->key, hm_buf_view(&cells), (int64_t)editor->time,
                                   hm_row_ends_ms(&editor->row)));
    }
    hm_arena_fini(&editor->stored);
    hm_arena_fini(&editor->merged);
    *editor = (struct hm_row_editor){.replica = replica};
}

struct keyed_index {
    struct hm_bytes key;
    uint32_t index;
};

static int compare_keyed_indexes(const void *left, const void *right)
{
    const struct keyed_index *a = left;
    const struct keyed_index *b = right;
    int order = hm_bytes_compare(a->key, b->key);
    return order ? order : (a->index > b->index) - (a->index < b->index);
}

uint32_t *hm_row_group_changes(const struct hm_store_row *rows, uint32_t count,
                               struct hm_arena *arena)
{
    struct keyed_index *sorted = hm_arena_alloc(arena, count, sizeof *sorted);
    uint32_t *indexes = hm_arena_alloc(arena, count, sizeof *indexes);
    for (uint32_t i = 0; i < count; i++) {
        sorted[i] = (struct keyed_index){rows[i].key, i};
    }
    HM_SORT(sorted, count, compare_keyed_indexes);
    for (uint32_t i = 0; i < count; i++) {
        indexes[i] = sorted[i].index;
    }
    return indexes;
}
