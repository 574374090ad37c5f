#include "modules/roles/control/backup_restore/backup_reader.h"

#include "core/node/control/restore.h"
#include "core/plugin_host/command_line/cli.h"
#include "core/service/traffic_split.h"
#include "core/sites/service_pause.h"
#include "core/state/sites/kept_kinds.h"
#include "modules/lib/output/column_printer.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* ---- reading ---- */

struct input {
    int fd;
    struct hm_buf *error;
};

static enum hm_status read_input(void *context, uint8_t *into, size_t *size)
{
    const struct input *input = context;
    size_t done = 0;
    ssize_t got = 1;
    while (done < *size && got != 0) {
        got = read(input->fd, into + done, *size - done);
        if (got < 0 && errno != EINTR) {
            hm_buf_printf(input->error, "cannot read the backup: %s", strerror(errno));
            return HM_IO;
        }
        done += got > 0 ? (size_t)got : 0;
    }
    *size = done;
    return HM_OK;
}

int hm_backup_reader_load(const char *path, bool keeps, struct hm_backup_check *check)
{
    bool standard = strcmp(path, "-") == 0;
    struct hm_buf error = {0};
    struct input input = {.fd = standard ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC),
                          .error = &error};
    *check = (struct hm_backup_check){0};
    if (input.fd < 0) {
        hm_print_error("%s: cannot read the backup: %s", path, strerror(errno));
        return hm_status_exit_code(errno == ENOENT ? HM_NOT_FOUND : HM_IO);
    }
    hm_buf_printf(&error, "%s: ", standard ? "standard input" : path);
    enum hm_status status = hm_backup_check(check, keeps, read_input, &input, &error);
    if (!standard) {
        close(input.fd);
    }
    if (status == HM_DAMAGED) {
        hm_buf_append_text(&error, ". Try an earlier daily backup in the same directory, such as "
                                   "control-1.backup (Monday)");
    }
    (void)hm_succeeded_or_report(status, &error);
    return hm_status_exit_code(status);
}

/* ---- printing ---- */

static const struct hm_column log_columns[] = {
    {"LOG", "name", HM_AT(backup_log, name)},     {"NUMBER", "number", HM_AT(backup_log, log)},
    {"INDEX", "index", HM_AT(backup_log, index)}, {"TERM", "term", HM_AT(backup_log, term)},
    {"BYTES", "bytes", HM_AT(backup_log, bytes)}, {0}};
static const struct hm_rows logs = {log_columns, sizeof(struct hm_backup_log), NULL};

void hm_backup_reader_print(const struct hm_backup_check *check)
{
    const struct hm_backup_head *head = &check->file.head;
    const struct hm_view *view = hm_state_view(check->state);
    HM_LOCAL(hm_text_table, table);
    printf("complete backup of cluster %016llx\n", (unsigned long long)head->cluster);
    printf("  created   %s, on %s%s\n", HM_TIME_TEXT(head->time_ms), head->node.text,
           head->local ? ", from its local copy (--local)" : "");
    printf("  key       %08x\n", head->key);
    printf("  epoch     %llu, event %llu; a restore starts epoch %llu or later\n",
           (unsigned long long)head->epoch, (unsigned long long)view->index,
           (unsigned long long)hm_restore_epoch(head, 0));
    printf("  contains  members: %zu, hosts: %zu, records: %zu\n"
           "\n",
           view->members.count, hm_backup_check_records(check, HM_SCOPE_HOSTS),
           view->records.count);
    hm_rows_table(&logs, check->logs, check->file.log_count, &table);
    hm_text_table_print(&table);
}

json_t *hm_backup_reader_json(const struct hm_backup_check *check)
{
    const struct hm_backup_head *head = &check->file.head;
    const struct hm_view *view = hm_state_view(check->state);
    return json_pack("{s:o, s:o, s:o, s:b, s:s, s:I, s:I, s:I, s:I, s:I, s:o}", "cluster",
                     json_sprintf("%016llx", (unsigned long long)head->cluster), "key",
                     json_sprintf("%08x", head->key), "node", hm_json_name(&head->node), "local",
                     head->local, "time", HM_TIME_TEXT(head->time_ms), "epoch",
                     (json_int_t)head->epoch, "next_epoch", (json_int_t)hm_restore_epoch(head, 0),
                     "members", (json_int_t)view->members.count, "hosts",
                     (json_int_t)hm_backup_check_records(check, HM_SCOPE_HOSTS), "records",
                     (json_int_t)view->records.count, "logs",
                     hm_rows_json(&logs, check->logs, check->file.log_count));
}

void hm_backup_reader_describe_splits(const struct hm_backup_check *check, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, lines);
    const struct hm_records *records = &hm_state_view(check->state)->records;
    struct hm_range range = hm_records_range(records, HM_SCOPE_SPLITS);
    for (size_t i = range.first; i < range.end; i++) {
        const struct hm_record *record = records->items[i];
        struct hm_name service;
        struct hm_split split;
        if (hm_name_set(&service, (const char *)record->key.data, record->key.size) &&
            hm_name_is_service(&service) && hm_split_read(record->value, &split, NULL) &&
            split.count) {
            hm_buf_printf(&lines, "      %s: ", service.text);
            hm_split_describe(&split, &lines);
            hm_put_u8(&lines, '\n');
        }
    }
    if (lines.size) {
        hm_buf_printf(out,
                      "  - The backup has these traffic splits, which apply if no nginx has "
                      "survived. If no listed version still runs, clients then get status 502 "
                      "until you change the split, or run `hivemind split NAME --clear`:\n%s",
                      hm_buf_text(&lines));
    }
}

void hm_backup_reader_describe_pauses(const struct hm_backup_check *check, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, names);
    const struct hm_records *records = &hm_state_view(check->state)->records;
    struct hm_range range = hm_records_range(records, HM_SCOPE_PAUSES);
    for (size_t i = range.first; i < range.end; i++) {
        const struct hm_bytes key = records->items[i]->key;
        struct hm_name service;
        if (hm_name_set(&service, (const char *)key.data, key.size) &&
            hm_name_is_service(&service)) {
            hm_buf_printf(&names, "%s%s", names.size ? ", " : "", service.text);
        }
    }
    if (names.size) {
        hm_buf_printf(out,
                      "  - The backup pauses these services, whose clients get status 503%s until "
                      "you run `hivemind resume NAME`: %s\n",
                      hm_backup_reader_keeps_pauses(check) ? ", if no nginx has survived," : "",
                      hm_buf_text(&names));
    }
}

bool hm_backup_reader_keeps_pauses(const struct hm_backup_check *check)
{
    return hm_state_feature(check->state) >= hm_kept_kind_find(HM_SCOPE_PAUSES)->level;
}
