#include "modules/roles/store/row_merge.h"

#include <hivemind/base.h>

#include <stdlib.h>

static bool is_newer(const struct hm_store_cell *a, const struct hm_store_cell *b)
{
    if (a->row != b->row) {
        return a->row > b->row;
    }
    if (a->time != b->time) {
        return a->time > b->time;
    }
    return a->writer > b->writer;
}

/* Returns the head cell, or NULL. It comes first, and records whether the row exists. */
static const struct hm_store_cell *head_of(const struct hm_store_row *row)
{
    return row->cells_count && row->cells[0].name.size == 0 ? &row->cells[0] : NULL;
}

static bool is_visible(const struct hm_store_cell *head, const struct hm_store_cell *cell)
{
    return head && head->value.size && cell != head && cell->value.size && cell->row == head->row;
}

/* Returns true if a cell can be discarded: it belongs to an earlier incarnation of the row, or
 * is a purged tombstone. */
static bool is_discardable(const struct hm_store_cell *head, const struct hm_store_cell *cell,
                           uint64_t forgotten)
{
    return cell != head && (cell->row < (head ? head->row : forgotten + 1) ||
                            (cell->value.size == 0 && cell->time <= forgotten));
}

bool hm_row_merge(struct hm_store_row *row, const struct hm_store_row *changes, uint64_t forgotten,
                  struct hm_arena *arena)
{
    struct hm_store_row merged = {.key = row->key};
    bool changed = false;
    merged.cells =
        hm_arena_alloc(arena, row->cells_count + changes->cells_count, sizeof *merged.cells);
    for (uint32_t i = 0, j = 0; i < row->cells_count || j < changes->cells_count;) {
        const struct hm_store_cell *old = i < row->cells_count ? &row->cells[i] : NULL;
        const struct hm_store_cell *new = j < changes->cells_count ? &changes->cells[j] : NULL;
        int order;
        if (!old) {
            order = 1;
        } else if (!new) {
            order = -1;
        } else {
            order = hm_bytes_compare(old->name, new->name);
        }
        bool takes = order > 0 || (order == 0 && is_newer(new, old));
        merged.cells[merged.cells_count++] = takes ? *new : *old;
        changed |= takes;
        if (order <= 0) {
            i++;
        }
        if (order >= 0) {
            j++;
        }
    }
    const struct hm_store_cell *head = head_of(&merged);
    HM_FILTER(merged.cells, merged.cells_count, cell, !is_discardable(head, cell, forgotten));
    *row = merged;
    return changed;
}

struct hm_store_row hm_row_missing_cells(const struct hm_store_row *row,
                                         const struct hm_store_vector *has, struct hm_arena *arena)
{
    struct hm_store_row lacked = {.key = row->key};
    lacked.cells = hm_arena_alloc(arena, row->cells_count, sizeof *lacked.cells);
    for (uint32_t i = 0; i < row->cells_count; i++) {
        if (row->cells[i].time > hm_vector_known(has, row->cells[i].writer)) {
            lacked.cells[lacked.cells_count++] = row->cells[i];
        }
    }
    return lacked;
}

int hm_row_compare_cells(const void *left, const void *right)
{
    const struct hm_store_cell *a = left;
    const struct hm_store_cell *b = right;
    return hm_bytes_compare(a->name, b->name);
}

bool hm_row_includes(const struct hm_store_row *row, const struct hm_store_cell *cell)
{
    if (row->cells_count == 0) {
        return false;
    }
    const struct hm_store_cell *head = head_of(row);
    const struct hm_store_cell *stored =
        bsearch(cell, row->cells, row->cells_count, sizeof *cell, hm_row_compare_cells);
    return (head && head->row > cell->row) || (stored && !is_newer(cell, stored));
}

bool hm_row_exists(const struct hm_store_row *row)
{
    return head_of(row) && head_of(row)->value.size;
}

int64_t hm_expiry_ms(const json_t *value)
{
    double until = json_number_value(value);
    return until > 0 && until < 1e12 ? (int64_t)(until * 1000) + 1 : INT64_MAX;
}

json_t *hm_row_value(const struct hm_store_row *row, struct hm_bytes name)
{
    HM_EACH(row->cells, row->cells_count, cell) {
        if (is_visible(head_of(row), cell) && hm_bytes_equal(cell->name, name)) {
            return json_loadb((const char *)cell->value.data, cell->value.size, JSON_DECODE_ANY,
                              NULL);
        }
    }
    return NULL;
}

int64_t hm_row_ends_ms(const struct hm_store_row *row)
{
    json_auto_t *until = hm_row_value(row, hm_bytes_of_text("\"until\""));
    return hm_row_exists(row) ? hm_expiry_ms(until) : 0;
}

uint64_t hm_row_time(const struct hm_store_row *row)
{
    uint64_t time = 0;
    for (uint32_t i = 0; i < row->cells_count; i++) {
        time = hm_max(time, row->cells[i].time);
    }
    return time;
}

uint64_t hm_row_sum(const struct hm_store_row *row, struct hm_bytes key)
{
    uint64_t sum = 0;
    HM_EACH(row->cells, row->cells_count, cell) {
        if (is_visible(head_of(row), cell)) {
            sum ^=
                hm_hash(hm_hash(cell->time ^ cell->row << 1 ^ cell->writer << 2, key), cell->name);
        }
    }
    return sum;
}

void hm_row_print(const struct hm_store_row *row, struct hm_buf *out)
{
    size_t start = out->size;
    HM_EACH(row->cells, row->cells_count, cell) {
        if (is_visible(head_of(row), cell)) {
            hm_put_u8(out, out->size == start ? '{' : ',');
            hm_buf_append(out, cell->name.data, cell->name.size);
            hm_put_u8(out, ':');
            hm_buf_append(out, cell->value.data, cell->value.size);
        }
    }
    hm_buf_append_text(out, out->size == start ? "{}" : "}");
}
