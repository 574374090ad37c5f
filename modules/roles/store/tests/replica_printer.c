#include "modules/roles/store/tests/replica_printer.h"

#include <stdio.h>

void sim_store_print_vector(uint64_t start_ms, const char *what, const struct hm_store_vector *has)
{
    const uint64_t start = HM_STORE_TIME(start_ms);
    printf("    %s: writer %.1f stable %.1f forgotten %.1f ended %.1f\n", what,
           (double)(int64_t)(has->writer - start) / 2097152e3,
           (double)(int64_t)(has->stable - start) / 2097152e3,
           (double)(int64_t)(has->forgotten - start) / 2097152e3,
           (double)(int64_t)(has->ended - start) / 2097152e3);
    for (uint32_t i = 0; i < has->writers_count; i++) {
        printf("        %u of %.1f: known %.1f wrote %.1f\n",
               HM_STORE_NUMBER(has->writers[i].writer),
               (double)(int64_t)(has->writers[i].writer - start) / 2097152e3,
               (double)(int64_t)(has->writers[i].known - start) / 2097152e3,
               (double)(int64_t)(has->writers[i].wrote - start) / 2097152e3);
    }
}

void sim_store_print_cells(struct hm_store_file *file)
{
    struct hm_arena arena = {0};
    sqlite3_stmt *statement = hm_store_sql(file, "SELECT key, cells FROM kept ORDER BY key", "");
    while (hm_store_step(file, statement)) {
        struct hm_store_message message;
        struct hm_buf line = {0};
        struct hm_bytes key = hm_store_column(statement, 0);
        enum hm_status status =
            hm_store_decode(hm_store_column(statement, 1), HM_KIND_store_row, &arena, &message);
        HM_ASSERT(status == HM_OK);
        HM_EACH(message.store_row.cells, message.store_row.cells_count, cell) {
            hm_buf_printf(&line, "{%.*s=%.*s row=%llu time=%llu writer=%llu}", HM_TEXT(cell->name),
                          HM_TEXT(cell->value), (unsigned long long)cell->row,
                          (unsigned long long)cell->time, (unsigned long long)cell->writer);
        }
        printf("%.*s %.*s\n", (int)key.size, (const char *)key.data, (int)line.size,
               (const char *)line.data);
        hm_buf_fini(&line);
    }
    hm_arena_fini(&arena);
}
