#include "modules/roles/store/backup/restore_progress.h"
#include "modules/roles/store/backup/backup_directory.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void parse_header(struct hm_restore_progress *progress, const char *line)
{
    static_assert(HM_DUMP_HASH_DIGITS == 64, "the width in the format");
    if (sscanf(line, "%64s %" SCNx64 " %" SCNu8, progress->hash, &progress->dataset_id,
               &progress->replica_count) != 3) {
        progress->hash[0] = '\0';
    }
}

static void parse_position(struct hm_restore_progress *progress, const char *line)
{
    uint64_t finished;
    uint64_t begun;
    int size;
    if (sscanf(line, "%" SCNu64 " %" SCNu64 " %n", &finished, &begun, &size) == 2 &&
        finished <= begun) {
        progress->finished = finished;
        progress->begun = begun;
        hm_buf_set(&progress->version,
                   (struct hm_bytes){(const uint8_t *)line + size, strcspn(line + size, "\n")});
    }
}

int hm_restore_progress_load(struct hm_restore_progress *progress, const struct hm_name *dataset)
{
    *progress = (struct hm_restore_progress){.fd = -1};
    hm_buf_printf(&progress->path, HM_BACKUP_DIRECTORY "/" HM_PROGRESS_PREFIX "%s", dataset->text);
    FILE *file = fopen(hm_buf_text(&progress->path), "re");
    if (!file) {
        return errno == ENOENT ? 0 : errno;
    }
    progress->exists = true;
    char *line = nullptr;
    size_t capacity = 0;
    if (getline(&line, &capacity, file) > 0) {
        parse_header(progress, line);
    }
    for (ssize_t size; (size = getline(&line, &capacity, file)) > 0;) {
        if (line[size - 1] == '\n') { /* a power failure can truncate the last line */
            parse_position(progress, line);
        }
    }
    int error = ferror(file) ? errno : 0;
    free(line);
    fclose(file);
    return error;
}

static void print_position(const struct hm_restore_progress *progress, struct hm_buf *out)
{
    hm_buf_printf(out, "%" PRIu64 " %" PRIu64 " ", progress->finished, progress->begun);
    /* The version comes from another node, and must not add a line. */
    if (progress->version.size && hm_utf8_is_plain(hm_buf_view(&progress->version))) {
        hm_buf_append(out, progress->version.data, progress->version.size);
    }
    hm_buf_append_text(out, "\n");
}

int hm_restore_progress_save(struct hm_restore_progress *progress)
{
    HM_LOCAL(hm_buf, text);
    hm_buf_printf(&text, "%s %016" PRIx64 " %u\n", progress->hash, progress->dataset_id,
                  progress->replica_count);
    print_position(progress, &text);
    int error = hm_backup_replace_file(hm_buf_text(&progress->path), hm_buf_view(&text));
    if (error != 0) {
        return error;
    }
    progress->exists = true;
    hm_close(progress->fd);
    progress->fd = open(hm_buf_text(&progress->path), O_WRONLY | O_APPEND | O_CLOEXEC);
    return progress->fd < 0 ? errno : 0;
}

int hm_restore_progress_append(struct hm_restore_progress *progress)
{
    HM_LOCAL(hm_buf, line);
    print_position(progress, &line);
    return hm_backup_write(progress->fd, hm_buf_view(&line));
}

int hm_restore_progress_sync(const struct hm_restore_progress *progress)
{
    return fdatasync(progress->fd) == 0 ? 0 : errno;
}

int hm_restore_progress_remove(struct hm_restore_progress *progress)
{
    if (unlink(hm_buf_text(&progress->path)) != 0 && errno != ENOENT) {
        return errno;
    }
    progress->exists = false;
    return 0;
}

void hm_restore_progress_fini(struct hm_restore_progress *progress)
{
    hm_close(progress->fd);
    hm_buf_fini(&progress->path);
    hm_buf_fini(&progress->version);
}
