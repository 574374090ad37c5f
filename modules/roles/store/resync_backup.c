#include "modules/roles/store/resync_backup.h"
#include "modules/roles/store/row_merge.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define SPARE_BYTES (64u << 20) /* disk space that PATH.before leaves free */

/* Prints the fields for the current line, and begins a further line for each further part. */
static void print_fields(const struct hm_store_row *row, struct hm_bytes key, struct hm_buf *out)
{
    struct hm_bytes after = {};
    do {
        if (after.size) {
            hm_buf_append_text(out, "}\n{\"" HM_STORE_MERGE "\":");
            hm_row_quote(key, out);
        }
        hm_buf_append_text(out, ",\"row\":");
        after = hm_row_print_part(row, after, out);
    } while (after.size);
}

/* Prints the changes of a row that `has` lacks, as lines for `hivemind store import`. */
static void print_later(struct hm_store_replica *replica, const struct hm_store_row *row,
                        struct hm_bytes key, const struct hm_store_vector *has, struct hm_buf *out)
{
    struct hm_store_row later = hm_row_missing_cells(row, has, &replica->arena);
    bool has_head = later.cells_count && later.cells[0].name.size == 0;
    /* If `is_put` is false, a patch created the row. */
    bool is_put = has_head && later.cells[0].row == later.cells[0].time;
    bool exists = hm_row_exists(row);
    if (later.cells_count) {
        if (exists) {
            hm_buf_append_text(out, is_put ? "{\"put\":" : "{\"patch\":");
        } else {
            hm_buf_append_text(out, "{\"delete\":");
        }
        hm_row_quote(key, out);
        if (exists && !has_head) { /* `later` has a free slot for the row's head cell */
            memmove(&later.cells[1], later.cells, later.cells_count++ * sizeof *later.cells);
            later.cells[0] = row->cells[0];
        }
        if (exists) {
            print_fields(is_put ? row : &later, key, out);
        }
        hm_buf_append_text(out, "}\n");
    }
}

/* Appends a line to the file `name`, which is opened for the first line. Returns 0 or an errno
 * value. */
static int append_line(FILE **file, const char *name, const struct hm_buf *line)
{
    if (!*file) {
        *file = fopen(name, "ae");
    }
    return *file && fwrite(line->data, 1, line->size, *file) == line->size ? 0 : errno;
}

/* Makes a file and its directory entry durable. Returns 0 or an errno value. */
static int sync_file(FILE *file, const char *name)
{
    if (fflush(file) != 0 || fsync(fileno(file)) != 0) {
        return errno;
    }
    HM_AUTO_FREE char *copy = hm_copy_text(name);
    HM_AUTO_CLOSE int directory = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return directory >= 0 && fsync(directory) == 0 ? 0 : errno;
}

int hm_store_quarantine(struct hm_store_replica *replica, struct hm_store_vector has)
{
    has.stable = hm_min(has.ended, replica->vector.stable);
    HM_LOCAL(hm_buf, name);
    HM_LOCAL(hm_buf, line);
    FILE *file = NULL;
    struct stat before;
    int error = 0;
    hm_buf_printf(&name, "%s.%s", replica->path, HM_STORE_QUARANTINE);
    off_t size_before = stat(hm_buf_text(&name), &before) == 0 ? before.st_size : 0;
    sqlite3_stmt *statement = hm_store_sql(
        &replica->file, "SELECT cells, key FROM kept WHERE time > ?", "i", (int64_t)has.stable);
    while (!error && hm_store_step(&replica->file, statement)) {
        struct hm_store_row row = hm_store_read_row(&replica->file, statement, &replica->arena);
        print_later(replica, &row, hm_store_column(statement, 1), &has, &line);
        error = line.size ? append_line(&file, hm_buf_text(&name), &line) : 0;
        hm_buf_clear(&line);
        hm_arena_clear(&replica->arena);
    }
    sqlite3_reset(statement);
    if (file) {
        if (!error) {
            error = sync_file(file, hm_buf_text(&name));
        }
        fclose(file);
        if (error) { /* otherwise the next attempt would append to an incomplete line */
            (void)!truncate(hm_buf_text(&name), size_before);
        }
    }
    return error;
}

void hm_store_back_up_rows(struct hm_store_replica *replica)
{
    HM_LOCAL(hm_buf, name);
    HM_LOCAL(hm_buf, line);
    struct stat about;
    struct statvfs disk;
    hm_buf_printf(&name, "%s.%s", replica->path, HM_STORE_BACKUP_SUFFIX);
    bool has_room =
        stat(replica->path, &about) == 0 && statvfs(replica->path, &disk) == 0 &&
        (uint64_t)disk.f_bavail * disk.f_frsize > 2 * (uint64_t)about.st_size + SPARE_BYTES;
    FILE *file = NULL; /* opened lazily: with no rows, keep the old file */
    sqlite3_stmt *statement =
        hm_store_sql(&replica->file, "SELECT cells, key FROM kept WHERE " HM_STORE_ROW_IS_LIVE, "");
    while (has_room && hm_store_step(&replica->file, statement)) {
        struct hm_store_row row = hm_store_read_row(&replica->file, statement, &replica->arena);
        print_later(replica, &row, hm_store_column(statement, 1), &(struct hm_store_vector){0},
                    &line);
        if (file || (file = fopen(hm_buf_text(&name), "we"))) {
            fputs(hm_buf_text(&line), file);
        }
        hm_buf_clear(&line);
        hm_arena_clear(&replica->arena);
    }
    if (file) {
        (void)!(fflush(file) || fsync(fileno(file)));
        fclose(file);
    }
}
