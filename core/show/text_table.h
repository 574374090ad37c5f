/* A table of text cells with headings. */
#pragma once

#include <hivemind/types.h>

/* A zeroed struct is an empty table. The first `columns` cells are the headings. */
struct hm_sheet {
    char **cells;
    size_t columns;
    size_t count;
};

/* Adds a column. All columns must come before the first cell. */
void hm_sheet_add_column(struct hm_sheet *sheet, const char *heading);
/* Adds the next cell, row by row. */
void hm_sheet_put(struct hm_sheet *sheet, struct hm_bytes text);
/* Appends the table with aligned columns, one line per row. */
void hm_sheet_format(const struct hm_sheet *sheet, struct hm_buf *out);
void hm_sheet_fini(struct hm_sheet *sheet);
