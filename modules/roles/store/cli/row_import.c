#include "modules/roles/store/cli/row_import.h"
#include "modules/roles/store/cli/cli_requests.h"
#include "modules/roles/store/json_format.h"
#include "modules/roles/store/limits.h"
#include "modules/roles/store/row_merge.h"

#include <hivemind/system.h>

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static constexpr uint32_t BATCH_ROWS = 200;

/* ---- lines ---- */

bool hm_import_parse(const json_t *line, struct hm_arena *arena, struct hm_store_change *out)
{
    const char *key = json_string_value(json_object_get(line, HM_STORE_MERGE));
    const json_t *row = json_object_get(line, "row");
    if (!key || !row || json_object_size(line) != 2) {
        return hm_store_json_change(line, arena, out);
    }
    *out = (struct hm_store_change){.what = HM_STORE_PATCH,
                                    .key = hm_arena_copy(arena, hm_bytes_of_text(key)),
                                    .row = hm_store_json_text(row, arena),
                                    .behind = hm_bytes_of_text(HM_STORE_MERGE)};
    return true;
}

bool hm_import_has_expired(const json_t *line)
{
    const json_t *until = json_object_get(json_object_get(line, "row"), "until");
    return hm_expiry_ms(until) < (int64_t)hm_wall_ms() + HM_STORE_WAIT_MS;
}

/* ---- batches ---- */

bool hm_import_batch_has_room(const struct hm_import_batch *batch, size_t line_bytes)
{
    return batch->count < batch->count_max && batch->bytes + line_bytes <= HM_ROW_BYTES_MAX;
}

void hm_import_batch_add(struct hm_import_batch *batch, const struct hm_store_change *change,
                         uint64_t line, size_t line_bytes)
{
    HM_ASSERT(batch->count < HM_IMPORT_BATCH_ROWS_MAX);
    struct hm_store_change *copy = &batch->changes[batch->count];
    *copy = *change;
    copy->key = hm_arena_copy(&batch->arena, change->key);
    copy->row = hm_arena_copy(&batch->arena, change->row);
    batch->lines[batch->count++] = line;
    batch->bytes += line_bytes;
}

/* Writes `count` changes, beginning at `first`. If the store refuses them, sends each change alone,
 * so that one row cannot keep the other rows out. */
static int write_changes(struct hm_import_batch *batch, uint32_t first, uint32_t count)
{
    struct hm_cli *cli = batch->cli;
    struct hm_cli_reply reply;
    struct hm_store_change *changes = &batch->changes[first];
    struct hm_store_message message = HM_STORE_MSG(store_write, .dataset = batch->dataset,
                                                   .changes = changes, .changes_count = count);
    int code = hm_store_request(cli, HM_STORE_REQUEST_WRITE, &message, HM_STORE_WAIT_MS, &reply);
    if (code == 0) {
        batch->row_count += HM_SUM(changes, count, change, change->behind.size == 0);
        return 0;
    }
    if (reply.status != HM_TOO_LARGE && reply.status != HM_BAD_ARGUMENT) {
        (void)hm_cli_error(cli, HM_OK, "the lines before line %" PRIu64 " were imported%s",
                           batch->lines[first],
                           batch->refused_count ? ", except the refused lines" : "");
        return code;
    }
    if (count == 1) {
        (void)hm_cli_error(cli, HM_OK, "line %" PRIu64 " was refused", batch->lines[first]);
        batch->refused_count++;
        return 0;
    }
    code = 0;
    for (uint32_t i = 0; i < count && code == 0; i++) {
        code = write_changes(batch, first + i, 1);
    }
    return code;
}

int hm_import_batch_write(struct hm_import_batch *batch)
{
    int code = batch->count ? write_changes(batch, 0, batch->count) : 0;
    hm_arena_clear(&batch->arena);
    batch->count = 0;
    batch->bytes = 0;
    return code;
}

void hm_import_batch_fini(struct hm_import_batch *batch)
{
    hm_arena_fini(&batch->arena);
}

/* ---- the command ---- */

static int import_line(struct hm_import_batch *batch, uint64_t line, struct hm_bytes text)
{
    int code = hm_import_batch_has_room(batch, text.size) ? 0 : hm_import_batch_write(batch);
    if (code != 0) {
        return code;
    }
    HM_LOCAL(hm_arena, arena);
    json_error_t error;
    json_auto_t *json = json_loadb((const char *)text.data, text.size, 0, &error);
    struct hm_store_change change;
    if (!hm_import_parse(json, &arena, &change)) {
        code = hm_import_batch_write(batch);
        const char *lookalike = hm_text_find_lookalike(text);
        const char *cause = lookalike ? lookalike : error.text;
        return code
                   ? code
                   : hm_cli_error(batch->cli, HM_BAD_ARGUMENT,
                                  "line %" PRIu64 " does not have the form {\"put\": KEY, \"row\": "
                                  "{..}}%s%s; the preceding lines were imported",
                                  line, json ? "" : ": ", json ? "" : cause);
    }
    if (hm_import_has_expired(json)) {
        (void)hm_cli_error(batch->cli, HM_OK, "skipped line %" PRIu64 ": row %.*s has expired",
                           line, HM_TEXT(change.key));
    } else {
        hm_import_batch_add(batch, &change, line, text.size);
    }
    return 0;
}

int hm_store_run_import(struct hm_cli *cli)
{
    HM_AUTO(hm_import_batch_fini)
    struct hm_import_batch batch = {
        .cli = cli, .dataset = hm_store_dataset_argument(cli), .count_max = BATCH_ROWS};
    uint64_t line = 0;
    size_t capacity = 0;
    char *text = nullptr;
    int code = 0;
    for (ssize_t size; code == 0 && (size = getline(&text, &capacity, stdin)) >= 0;) {
        struct hm_bytes content = {(const uint8_t *)text, (size_t)size};
        const char *unreadable = line++ == 0 ? hm_text_skip_mark(&content) : nullptr;
        if (unreadable) {
            code = hm_cli_error(cli, HM_BAD_ARGUMENT, "nothing was imported: %s", unreadable);
        } else if (strspn((const char *)content.data, " \t\r\n") < content.size) {
            code = import_line(&batch, line, content);
        }
    }
    if (code == 0) {
        code = hm_import_batch_write(&batch);
    }
    free(text);
    if (code == 0 && batch.refused_count) {
        return hm_cli_error(cli, HM_TOO_LARGE,
                            "the import is incomplete: %" PRIu64 " of %" PRIu64
                            " lines were refused. Correct those lines, and import them again",
                            batch.refused_count, line);
    }
    if (code == 0) {
        hm_cli_print(cli, "%" PRIu64 " rows imported", batch.row_count);
        hm_cli_json_number(cli, nullptr, batch.row_count);
    }
    return code;
}
