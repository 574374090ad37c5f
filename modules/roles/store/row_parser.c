/* Parses and validates the JSON rows that clients write. */
#include "modules/roles/store/json_format.h"
#include "modules/roles/store/row_merge.h"

#include <hivemind/base.h>

void hm_row_quote(struct hm_bytes text, struct hm_buf *out)
{
    json_auto_t *json = json_stringn(text.size ? (const char *)text.data : "", text.size);
    hm_json_append(json, 0, out);
}

/* Returns the length of the unescaped string or unsigned integer at the start of `json`, or 0
 * for any other value. This fast path covers most values; jansson needs 100 instructions per
 * byte. */
static size_t plain_size(struct hm_bytes json)
{
    if (json.size && json.data[0] == '"') {
        const uint8_t *end = memchr(json.data + 1, '"', json.size - 1);
        struct hm_bytes text = {json.data + 1, end ? (size_t)(end - json.data) - 1 : 0};
        bool is_plain = end && !memchr(text.data, '\\', text.size) && hm_utf8_is_plain(text);
        return is_plain ? text.size + 2 : 0;
    }
    size_t digits = 0;
    while (digits < json.size && json.data[digits] >= '0' && json.data[digits] <= '9') {
        digits++;
    }
    return digits > 18 || (digits > 1 && json.data[0] == '0') ? 0 : digits;
}

/* Returns true if a value is nested deeper than `levels`. jansson parses at most 2,048 levels,
 * and responses add some levels around a row. */
static bool is_deeper(const json_t *json, unsigned levels)
{
    const char *name;
    json_t *item;
    size_t i;
    bool is_deep = false;
    if (levels == 0) {
        return json_is_object(json) || json_is_array(json);
    }
    json_array_foreach(json, i, item) {
        is_deep = is_deep || is_deeper(item, levels - 1);
    }
    json_object_foreach((json_t *)json, name, item) {
        is_deep = is_deep || is_deeper(item, levels - 1);
    }
    return is_deep;
}

static bool consume_mark(struct hm_bytes *json, char mark)
{
    while (json->size && json->data[0] == ' ') {
        *json = (struct hm_bytes){json->data + 1, json->size - 1};
    }
    bool matches = json->size && json->data[0] == mark;
    json->data += matches;
    json->size -= matches;
    return matches;
}

static bool consume_plain(struct hm_bytes *json, struct hm_bytes *value)
{
    (void)consume_mark(json, ' ');
    *value = (struct hm_bytes){json->data, plain_size(*json)};
    json->data += value->size;
    json->size -= value->size;
    return value->size > 0;
}

/* Parses a row that has only plain values (see plain_size). Returns false for any other input. */
static bool read_plain_row(struct hm_bytes json, struct hm_arena *arena, struct hm_store_row *out)
{
    size_t max_fields = hm_min(json.size / 5, HM_ROW_FIELDS_MAX); /* the shortest field is "a":1 */
    out->cells = hm_arena_alloc(arena, max_fields + 1, sizeof *out->cells);
    out->cells_count = 1; /* cell 0 is the head */
    bool has_more = consume_mark(&json, '{');
    while (has_more) {
        struct hm_store_cell *cell = &out->cells[out->cells_count];
        if (out->cells_count++ > max_fields || !consume_plain(&json, &cell->name)) {
            return false;
        }
        bool has_valid_name = cell->name.data[0] == '"' && cell->name.size != 2 &&
                              cell->name.size <= HM_ROW_NAME_BYTES_MAX + 2;
        if (!has_valid_name || !consume_mark(&json, ':') || !consume_plain(&json, &cell->value)) {
            return false;
        }
        has_more = consume_mark(&json, ',');
    }
    HM_SORT(out->cells, out->cells_count, hm_row_compare_cells);
    for (uint32_t i = 1; i < out->cells_count; i++) {
        if (hm_row_compare_cells(&out->cells[i - 1], &out->cells[i]) >= 0) {
            return false; /* duplicate field name */
        }
    }
    return out->cells_count > 1 && consume_mark(&json, '}') && json.size == 0;
}

enum hm_status hm_row_read_change(const struct hm_store_change *change, int64_t now_ms,
                                  struct hm_arena *arena, struct hm_store_row *out,
                                  struct hm_buf *why)
{
    json_error_t error;
    *out = (struct hm_store_row){.key = change->key};
    if (!change->for_ms && read_plain_row(change->row, arena, out)) {
        return HM_OK;
    }
    json_auto_t *row = change->row.size
                           ? json_loadb((const char *)change->row.data, change->row.size,
                                        JSON_REJECT_DUPLICATES, &error)
                           : json_object();
    const char *name;
    json_t *value;
    if (!json_is_object(row) || json_object_size(row) > HM_ROW_FIELDS_MAX) {
        if (row) {
            hm_buf_printf(why, "a row must be a JSON object with at most %u fields",
                          HM_ROW_FIELDS_MAX);
        } else {
            hm_buf_printf(why, "invalid JSON at line %d, column %d: %s", error.line, error.column,
                          error.text);
        }
        return HM_BAD_ARGUMENT;
    }
    if (is_deeper(row, HM_ROW_LEVELS_MAX)) {
        hm_buf_printf(why, "a row can have at most %u levels of nested objects and arrays",
                      HM_ROW_LEVELS_MAX);
        return HM_BAD_ARGUMENT;
    }
    if (change->for_ms) {
        json_object_set_new(row, "until",
                            json_real((double)now_ms / 1e3 + (double)change->for_ms / 1e3));
    }
    out->cells = hm_arena_alloc(arena, json_object_size(row) + 1, sizeof *out->cells);
    out->cells_count = 1; /* cell 0 is the head */
    json_object_foreach(row, name, value) {
        struct hm_store_cell *cell = &out->cells[out->cells_count++];
        if (strlen(name) == 0 || strlen(name) > HM_ROW_NAME_BYTES_MAX) {
            hm_buf_printf(why, "a field name must be 1 to %u bytes long", HM_ROW_NAME_BYTES_MAX);
            return HM_BAD_ARGUMENT;
        }
        json_auto_t *text = json_string(name);
        cell->name = hm_store_json_text(text, arena);
        if (!json_is_null(value)) {
            cell->value = hm_store_json_text(value, arena);
        }
    }
    HM_SORT(out->cells, out->cells_count, hm_row_compare_cells);
    return HM_OK;
}

static bool is_json(struct hm_bytes text, bool is_name)
{
    if (text.size == 0 || plain_size(text) == text.size) {
        return text.size == 0 || !is_name || text.data[0] == '"';
    }
    json_auto_t *json = json_loadb((const char *)text.data, text.size, JSON_DECODE_ANY, NULL);
    return json && (!is_name || json_is_string(json)) && !is_deeper(json, HM_ROW_LEVELS_MAX);
}

bool hm_row_is_valid(const struct hm_store_row *changes)
{
    return !HM_FIND(changes->cells, changes->cells_count, cell,
                    !is_json(cell->name, true) || !is_json(cell->value, false) ||
                        (cell > changes->cells && hm_row_compare_cells(cell - 1, cell) >= 0));
}
