#include "core/plugin_host/output/text_table.h"

#include "core/base/memory.h"

#include <hivemind/base.h>

/* Maximum column padding, so that one oversized cell from another node does not widen every row. */
#define PADDED_MAX 256u

void hm_text_table_put(struct hm_text_table *table, struct hm_bytes text)
{
    char *cell = hm_alloc(text.size + 1, 1);
    (void)hm_text_copy(text, cell, text.size + 1);
    HM_APPEND(table->cells, table->count) = cell;
}

void hm_text_table_add_column(struct hm_text_table *table, const char *heading)
{
    HM_ASSERT(table->count == table->columns);
    hm_text_table_put(table, hm_bytes_of_text(heading));
    table->columns++;
}

/* The width in characters, not bytes, since names may be in any script. */
static size_t width_of(const char *cell)
{
    size_t width = 0;
    for (; *cell; cell++) {
        if (((unsigned char)*cell & 0xc0) != 0x80) {
            width++;
        }
    }
    return width;
}

void hm_text_table_format(const struct hm_text_table *table, struct hm_buf *out)
{
    HM_AUTO_FREE size_t *widths = hm_alloc(table->columns, sizeof *widths);
    for (size_t i = 0; i < table->count; i++) {
        size_t width = width_of(table->cells[i]);
        size_t *column = &widths[i % table->columns];
        *column = hm_max(hm_min(width, PADDED_MAX), *column);
    }
    for (size_t i = 0; i < table->count; i++) {
        size_t column = i % table->columns;
        const char *cell = table->cells[i];
        hm_buf_append_text(out, cell);
        if (column + 1 == table->columns) {
            while (out->size && out->data[out->size - 1] == ' ') {
                out->size--; /* no trailing spaces, because scripts match on line endings */
            }
            hm_buf_append_text(out, "\n");
        } else {
            size_t width = hm_min(width_of(cell), PADDED_MAX);
            size_t spaces = widths[column] - width + 2;
            memset(hm_buf_extend(out, spaces), ' ', spaces);
        }
    }
}

void hm_text_table_fini(struct hm_text_table *table)
{
    HM_FREE_ALL(table->cells, table->count, cell, hm_free(*cell));
    *table = (struct hm_text_table){0};
}
