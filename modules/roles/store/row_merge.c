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

/* Appends a field to the JSON object that begins at the offset `start`. */
static void print_field(const struct hm_store_cell *cell, size_t start, struct hm_buf *out)
{
    hm_put_u8(out, out->size == start ? '{' : ',');
    hm_buf_append(out, cell->name.data, cell->name.size);
    hm_put_u8(out, ':');
    hm_buf_append(out, cell->value.data, cell->value.size);
}

static void end_object(size_t start, struct hm_buf *out)
{
    hm_buf_append_text(out, out->size == start ? "{}" : "}");
}

void hm_row_print(const struct hm_store_row *row, struct hm_buf *out)
{
    size_t start = out->size;
    HM_EACH(row->cells, row->cells_count, cell) {
        if (is_visible(head_of(row), cell)) {
            print_field(cell, start, out);
        }
    }
    end_object(start, out);
}

/* What a set of fields counts against the limits of a row. */
struct row_size {
    size_t fields;
    size_t bytes; /* as print_field appends them */
};

static struct row_size add_field(struct row_size size, const struct hm_store_cell *cell)
{
    return (struct row_size){size.fields + 1, size.bytes + cell->name.size + cell->value.size + 2};
}

static bool is_within_limits(struct row_size size, size_t factor)
{
    size_t bytes = size.bytes + 1; /* the closing brace */
    return size.fields <= factor * HM_ROW_FIELDS_MAX && bytes <= factor * HM_ROW_BYTES_MAX;
}

bool hm_row_fits(const struct hm_store_row *row, uint32_t factor)
{
    struct row_size size = {};
    HM_EACH(row->cells, row->cells_count, cell) {
        if (cell != head_of(row)) {
            size = add_field(size, cell);
        }
    }
    return is_within_limits(size, factor);
}

/* Returns the field that holds the row's expiry time, or nullptr. */
static const struct hm_store_cell *find_expiry(const struct hm_store_row *row)
{
    if (!hm_row_exists(row) || hm_row_ends_ms(row) == INT64_MAX) {
        return nullptr;
    }
    return HM_FIND(row->cells, row->cells_count, cell, hm_text_is(cell->name, "\"until\""));
}

struct hm_bytes hm_row_print_part(const struct hm_store_row *row, struct hm_bytes after,
                                  struct hm_buf *out)
{
    size_t start = out->size;
    const struct hm_store_cell *expiry = find_expiry(row); /* until it is printed */
    struct row_size size = {};
    struct hm_bytes last_name = {};
    struct hm_bytes next = {};
    HM_EACH(row->cells, row->cells_count, cell) {
        if (!is_visible(head_of(row), cell) || hm_bytes_compare(cell->name, after) <= 0) {
            continue;
        }
        if (cell == expiry) {
            expiry = nullptr;
        }
        struct row_size grown = add_field(size, cell);
        if (size.fields && !is_within_limits(expiry ? add_field(grown, expiry) : grown, 1)) {
            next = last_name;
            break;
        }
        print_field(cell, start, out);
        size = grown;
        last_name = cell->name;
    }
    if (expiry && is_within_limits(add_field(size, expiry), 1)) {
        print_field(expiry, start, out);
    }
    end_object(start, out);
    return next;
}
