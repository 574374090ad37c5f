/* Describes the fields of a struct once, for its table and its JSON. */
#pragma once

#include "core/plugin_host/output/text_table.h"
#include "core/wire/fields.h"
#include "modules/lib/output/json_printer.h"

#include <jansson.h>

struct hm_rows;

struct hm_column {
    const char *heading; /* column heading; NULL: the column is omitted from the table */
    const char *key;     /* JSON key, or HM_BARE_VALUE; NULL: the column is omitted from JSON */
    uint8_t type;        /* enum hm_field_type */
    uint16_t offset;
    uint16_t count_offset;       /* offset of a list's length */
    const struct hm_rows *items; /* description of a list's items */
    const char *none; /* table text for null, "" and []; NULL: "none" is shown for null */
    /* Computes the value, if it is not simply the field. */
    json_t *(*value)(const void *row, const void *field);
    /* JSON types that `value` returns, such as "string" or "integer|null". */
    const char *value_type;
    /* Formats the cell, if the table shows something other than the value. May leave it empty. */
    void (*cell)(const void *row, struct hm_buf *out);
};

/* Key of the only column of a struct whose JSON is this value itself, not an object. */
#define HM_BARE_VALUE ""

struct hm_rows {
    const struct hm_column *columns;            /* terminated by {0} */
    size_t bytes;                               /* size of the struct */
    int (*order)(const void *a, const void *b); /* comparison for qsort; NULL: unsorted */
};

/* Type and offset of `field` in `struct hm_NAME`. */
#define HM_AT(name, field)                           \
    .type = _Generic(((struct hm_##name *)0)->field, \
        uint8_t: HM_FIELD_u8,                        \
        uint16_t: HM_FIELD_u16,                      \
        uint32_t: HM_FIELD_u32,                      \
        uint64_t: HM_FIELD_u64,                      \
        bool: HM_FIELD_flag,                         \
        struct hm_id: HM_FIELD_id,                   \
        struct hm_name: HM_FIELD_name,               \
        struct hm_addr: HM_FIELD_addr,               \
        struct hm_bytes: HM_FIELD_text),             \
    .offset = offsetof(struct hm_##name, field)

/* The same for a list of structs, whose items `rows` describes. */
#define HM_LIST_AT(name, field, rows)                                   \
    .type = HM_FIELD_LIST, .offset = offsetof(struct hm_##name, field), \
    .count_offset = offsetof(struct hm_##name, field##_count), .items = (rows)

/* Makes the JSON of a struct. The caller owns it. */
json_t *hm_columns_json(const struct hm_column *columns, const void *row);
/* Prints the same JSON without building all of it in memory. */
void hm_columns_print(const struct hm_column *columns, const void *row,
                      struct hm_json_printer *printer);
/* Makes the JSON Schema of that JSON. The caller owns it. */
json_t *hm_columns_schema(const struct hm_column *columns);
/* Makes the JSON Schema of values that have these types, separated by `|`. The caller owns it. */
json_t *hm_schema_of_types(const char *types);
/* Adds the first list in the struct that has headings as a table, if there is one. */
void hm_columns_table(const struct hm_column *columns, const void *row,
                      struct hm_text_table *table);

/* The equivalents for an array of `count` structs. hm_rows_print_items prints the items of an array
 * that the caller has opened. hm_rows_table adds headings if the table has none. */
json_t *hm_rows_json(const struct hm_rows *rows, const void *items, uint32_t count);
void hm_rows_print_items(const struct hm_rows *rows, const void *items, uint32_t count,
                         struct hm_json_printer *printer);
void hm_rows_table(const struct hm_rows *rows, const void *items, uint32_t count,
                   struct hm_text_table *table);
