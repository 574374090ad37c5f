#include "modules/lib/output/column_printer.h"

#include "core/plugin_host/output/json.h"

#include <stdlib.h>

/* Copies the rows in display order. Free the copy with hm_free. */
static uint8_t *sorted_rows(const struct hm_rows *rows, const void *items, uint32_t count)
{
    uint8_t *copy = hm_alloc(count, rows->bytes);
    if (count) {
        memcpy(copy, items, count * rows->bytes);
    }
    if (count && rows->order) {
        qsort(copy, count, rows->bytes, rows->order);
    }
    return copy;
}

json_t *hm_rows_json(const struct hm_rows *rows, const void *items, uint32_t count)
{
    json_t *json = json_array();
    HM_AUTO_FREE uint8_t *sorted = sorted_rows(rows, items, count);
    for (uint32_t i = 0; i < count; i++) {
        json_array_append_new(json, hm_columns_json(rows->columns, sorted + i * rows->bytes));
    }
    return json;
}

static const void *list_of(const struct hm_column *column, const void *row, uint32_t *count)
{
    *count = *(const uint32_t *)((const uint8_t *)row + column->count_offset);
    return *(void *const *)((const uint8_t *)row + column->offset);
}

static json_t *value_json(const struct hm_column *column, const void *row)
{
    const void *field = (const uint8_t *)row + column->offset;
    uint32_t count;
    if (column->value) {
        return column->value(row, field);
    }
    switch ((enum hm_field_type)column->type) {
    case HM_FIELD_u8:
        return json_integer(*(const uint8_t *)field);
    case HM_FIELD_u16:
        return json_integer(*(const uint16_t *)field);
    case HM_FIELD_u32:
        return json_integer(*(const uint32_t *)field);
    case HM_FIELD_u64:
        return hm_json_number(*(const uint64_t *)field);
    case HM_FIELD_flag:
        return json_boolean(*(const bool *)field);
    case HM_FIELD_id:
        return hm_json_id(field);
    case HM_FIELD_name:
        return hm_json_name(field);
    case HM_FIELD_addr:
        return hm_json_addr(field);
    case HM_FIELD_LIST:
        field = list_of(column, row, &count);
        return hm_rows_json(column->items, field, count);
    default:
        return hm_json_text(*(const struct hm_bytes *)field);
    }
}

json_t *hm_columns_json(const struct hm_column *columns, const void *row)
{
    if (columns->key && !*columns->key) {
        return value_json(columns, row);
    }
    json_t *json = json_object();
    for (const struct hm_column *column = columns; column->key || column->heading; column++) {
        if (column->key) {
            json_object_set_new(json, column->key, value_json(column, row));
        }
    }
    return json;
}

/* ---- JSON as text ---- */

void hm_rows_print_items(const struct hm_rows *rows, const void *items, uint32_t count,
                         struct hm_json_printer *printer)
{
    HM_AUTO_FREE uint8_t *sorted = rows->order ? sorted_rows(rows, items, count) : NULL;
    const uint8_t *first = sorted ? sorted : items;
    for (uint32_t i = 0; i < count; i++) {
        hm_json_printer_begin_item(printer, NULL);
        hm_columns_print(rows->columns, first + i * rows->bytes, printer);
    }
}

/* `key` is NULL for a value that is not part of an object. */
static void print_value(const struct hm_column *column, const void *row, const char *key,
                        struct hm_json_printer *printer)
{
    bool is_list = column->type == HM_FIELD_LIST && !column->value;
    json_auto_t *value = is_list ? NULL : value_json(column, row);
    if (key && (is_list || value)) {
        hm_json_printer_begin_item(printer, key);
    }
    if (is_list) {
        uint32_t count;
        const void *items = list_of(column, row, &count);
        hm_json_printer_open(printer, '[');
        hm_rows_print_items(column->items, items, count, printer);
        hm_json_printer_close(printer, ']');
    } else if (value) {
        hm_json_printer_put(printer, value);
    }
}

void hm_columns_print(const struct hm_column *columns, const void *row,
                      struct hm_json_printer *printer)
{
    if (columns->key && !*columns->key) {
        print_value(columns, row, NULL, printer);
        return;
    }
    hm_json_printer_open(printer, '{');
    for (const struct hm_column *column = columns; column->key || column->heading; column++) {
        if (column->key) {
            print_value(column, row, column->key, printer);
        }
    }
    hm_json_printer_close(printer, '}');
}

/* ---- JSON Schema ---- */

json_t *hm_schema_of_types(const char *types)
{
    json_auto_t *list = json_array();
    for (const char *at = types; *at;) {
        size_t size = strcspn(at, "|");
        json_array_append_new(list, json_stringn(at, size));
        at += size + (at[size] == '|');
    }
    return json_pack("{s:O}", "type", json_array_size(list) > 1 ? list : json_array_get(list, 0));
}

static json_t *value_schema(const struct hm_column *column)
{
    if (column->value && column->type != HM_FIELD_LIST) {
        return hm_schema_of_types(column->value_type);
    }
    switch ((enum hm_field_type)column->type) {
    case HM_FIELD_u8:
    case HM_FIELD_u16:
    case HM_FIELD_u32:
    case HM_FIELD_u64:
        return hm_schema_of_types("integer");
    case HM_FIELD_flag:
        return hm_schema_of_types("boolean");
    case HM_FIELD_addr:
        return hm_schema_of_types("string|null");
    case HM_FIELD_LIST:
        return json_pack("{s:s, s:o}", "type", "array", "items",
                         hm_columns_schema(column->items->columns));
    default:
        return hm_schema_of_types("string");
    }
}

json_t *hm_columns_schema(const struct hm_column *columns)
{
    if (columns->key && !*columns->key) {
        return value_schema(columns);
    }
    json_t *properties = json_object();
    json_t *required = json_array();
    for (const struct hm_column *column = columns; column->key || column->heading; column++) {
        if (column->key) {
            json_object_set_new(properties, column->key, value_schema(column));
            json_array_append_new(required, json_string(column->key));
        }
    }
    return json_pack("{s:s, s:o, s:o}", "type", "object", "properties", properties, "required",
                     required);
}

/* ---- tables ---- */

static void put_value(const json_t *value, struct hm_buf *out)
{
    size_t i;
    const json_t *item;
    switch (json_typeof(value)) {
    case JSON_STRING:
        hm_buf_append(out, json_string_value(value), json_string_length(value));
        break;
    case JSON_INTEGER:
        hm_buf_printf(out, "%lld", (long long)json_integer_value(value));
        break;
    case JSON_REAL:
        hm_buf_printf(out, "%.15g", json_real_value(value));
        break;
    case JSON_TRUE:
    case JSON_FALSE:
        hm_buf_append_text(out, json_is_true(value) ? "yes" : "no");
        break;
    case JSON_ARRAY:
        json_array_foreach(value, i, item) {
            hm_buf_append_text(out, i ? "," : "");
            put_value(item, out);
        }
        break;
    default:
        break;
    }
}

static void put_cell(const struct hm_column *column, const void *row, struct hm_text_table *table)
{
    HM_LOCAL(hm_buf, text);
    const char *none = column->none;
    if (column->cell) {
        column->cell(row, &text);
    } else {
        json_auto_t *value = value_json(column, row);
        put_value(value, &text);
        if (!none && json_is_null(value)) {
            none = "none";
        }
    }
    hm_text_table_put(table, text.size || !none ? hm_buf_view(&text) : hm_bytes_of_text(none));
}

static void put_row(const struct hm_column *columns, const void *row, struct hm_text_table *table)
{
    for (; columns->key || columns->heading; columns++) {
        if (columns->heading) {
            put_cell(columns, row, table);
        }
    }
}

static bool has_headings(const struct hm_column *columns)
{
    while (columns->key && !columns->heading) {
        columns++;
    }
    return columns->heading;
}

void hm_rows_table(const struct hm_rows *rows, const void *items, uint32_t count,
                   struct hm_text_table *table)
{
    bool begun = table->columns > 0;
    HM_AUTO_FREE uint8_t *sorted = sorted_rows(rows, items, count);
    for (const struct hm_column *column = rows->columns; !begun && (column->key || column->heading);
         column++) {
        if (column->heading) {
            hm_text_table_add_column(table, column->heading);
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        put_row(rows->columns, sorted + i * rows->bytes, table);
    }
}

void hm_columns_table(const struct hm_column *columns, const void *row, struct hm_text_table *table)
{
    for (; columns->key || columns->heading; columns++) {
        if (columns->items && has_headings(columns->items->columns)) {
            uint32_t count;
            const void *items = list_of(columns, row, &count);
            hm_rows_table(columns->items, items, count, table);
            return;
        }
    }
}
