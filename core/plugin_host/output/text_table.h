/* A table of text cells with headings. */
#pragma once

#include <hivemind/types.h>

/* A zeroed struct is an empty table. The first `columns` cells are the headings. */
struct hm_text_table {
    char **cells;
    size_t columns;
    size_t count;
};

/* Adds a column. All columns must come before the first cell. */
void hm_text_table_add_column(struct hm_text_table *table, const char *heading);
/* Adds the next cell, row by row. */
void hm_text_table_put(struct hm_text_table *table, struct hm_bytes text);
/* Appends the table with aligned columns, one line per row. */
void hm_text_table_format(const struct hm_text_table *table, struct hm_buf *out);
void hm_text_table_fini(struct hm_text_table *table);
