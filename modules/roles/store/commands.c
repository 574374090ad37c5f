/* The `hivemind store` commands. They run in the CLI process and send requests to a node. */
#include "modules/roles/store/json_format.h"
#include "modules/roles/store/query_process.h"
#include "modules/roles/store/row_merge.h"
#include "modules/roles/store/store.h"

#include <hivemind/base.h>
#include <hivemind/command.h>
#include <hivemind/json.h>
#include <hivemind/module.h>
#include <hivemind/system.h>

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define WAIT_MS           6000u
#define FOLLOW_MS         20000u /* long-poll timeout */
#define IMPORT_BATCH_ROWS 200u
#define COLUMNS_MAX       32 /* maximum number of columns shown for a query */
#define GONE_MAX          9u /* maximum number of deleted cursor rows to skip while paginating */

/* ---- requests ---- */

/* Sends a request to the store role. Returns an exit code, 0 on success. After an error, which is
 * printed, `reply->status` is its cause. */
static int send_request(struct hm_cli *cli, uint32_t number, const struct hm_store_message *message,
                        uint32_t wait_ms, struct hm_cli_reply *reply)
{
    HM_LOCAL(hm_buf, body);
    HM_LOCAL(hm_arena, arena);
    *reply = (struct hm_cli_reply){.status = HM_TOO_LARGE};
    if (message) {
        hm_store_encode(&body, message);
        if (hm_store_decode(hm_buf_view(&body), message->kind, &arena,
                            &(struct hm_store_message){0}) != HM_OK) {
            return hm_cli_error(cli, HM_TOO_LARGE,
                                "invalid request: a key is limited to %u bytes and must not "
                                "contain a NUL byte; other text is limited to %u bytes",
                                HM_ROW_KEY_BYTES_MAX, HM_WIRE_TEXT_BYTES_MAX);
        }
    }
    if (body.size > HM_MODULE_REQUEST_BYTES_MAX) { /* the node may close the connection */
        return hm_cli_error(cli, HM_TOO_LARGE,
                            "the request has %zu bytes, but a row is limited to %u bytes",
                            body.size, HM_ROW_BYTES_MAX);
    }
    return hm_cli_request(cli, number, body.data, body.size, wait_ms, reply);
}

/* Sends a request to the store role and parses the JSON response into `*json`. If `prints_result`
 * is set, the response also becomes the command's JSON output. Returns an exit code, 0 on
 * success. */
static int request_store(struct hm_cli *cli, uint32_t number,
                         const struct hm_store_message *message, uint32_t wait_ms,
                         bool prints_result, json_t **json)
{
    struct hm_cli_reply answer;
    int code = send_request(cli, number, message, wait_ms, &answer);
    if (code == 0 && (!(*json = json_loadb((const char *)answer.body, answer.size, 0, NULL)) ||
                      (prints_result && !hm_cli_json_value(cli, NULL, answer.body, answer.size)))) {
        code = hm_cli_error(cli, HM_BAD_BYTES, "the node's response is not valid JSON");
    }
    return code;
}

static void print_json(struct hm_cli *cli, const json_t *json)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_bytes text = hm_store_json_text(json, &arena);
    hm_cli_json_value(cli, NULL, text.data, text.size);
}

/* Returns the dataset name from the first argument. The node rejects invalid names. */
static struct hm_name dataset_name(const struct hm_cli *cli)
{
    struct hm_name name = {0};
    const char *word = hm_cli_arg(cli, 0);
    (void)!hm_name_set(&name, word, strlen(word));
    return name;
}

static struct hm_bytes argument_bytes(const struct hm_cli *cli, size_t argument_index)
{
    const char *word = hm_cli_arg(cli, argument_index);
    return hm_bytes_of_text(word ? word : "");
}

/* ---- datasets ---- */

static int manage_dataset(struct hm_cli *cli, enum hm_store_manage_kind what, uint32_t copies)
{
    struct hm_store_message message =
        HM_STORE_MSG(store_manage, .what = (uint8_t)what, .dataset = dataset_name(cli),
                     .copies = (uint8_t)copies);
    HM_LOCAL(hm_buf, names);
    json_auto_t *json = NULL;
    json_t *name;
    size_t i;
    const char *node = hm_cli_arg(cli, 1);
    if (node && !hm_name_set(&message.store_manage.node, node, strlen(node))) {
        return hm_cli_usage_error(cli, "invalid node name: the limit is %d bytes", HM_NAME_MAX);
    }
    int code = request_store(cli, HM_STORE_REQUEST_MANAGE, &message, WAIT_MS, true, &json);
    if (code != 0) {
        return code;
    }
    json_array_foreach(json_object_get(json, "replicas"), i, name) {
        hm_buf_printf(&names, "%s%s", i ? ", " : "replicas on ", json_string_value(name));
    }
    hm_cli_print(cli, "%s: %s", message.store_manage.dataset.text,
                 names.size ? hm_buf_text(&names) : "dropped");
    return 0;
}

static int read_number(const struct hm_cli *cli, int key, const char *name, uint32_t max_value,
                       uint32_t *out)
{
    const char *text = hm_cli_option(cli, key);
    char *end;
    unsigned long number = text ? strtoul(text, &end, 10) : 0;
    if (text && (*end || number == 0 || number > max_value)) {
        return hm_cli_usage_error(cli, "--%s must be a number from 1 to %u, not '%s'", name,
                                  max_value, text);
    }
    *out = (uint32_t)number;
    return 0;
}

static int run_create(struct hm_cli *cli)
{
    uint32_t copies = 0;
    int code = read_number(cli, 'r', "replicas", HM_STORE_REPLICAS_MAX, &copies);
    return code ? code : manage_dataset(cli, HM_STORE_CREATE, copies);
}

static int run_drop(struct hm_cli *cli)
{
    char plan[160];
    snprintf(plan, sizeof plan, "This will delete dataset %.63s and all its rows from all nodes.",
             hm_cli_arg(cli, 0));
    return hm_cli_confirm(cli, plan) ? manage_dataset(cli, HM_STORE_DROP, 0) : 1;
}

static int run_add(struct hm_cli *cli)
{
    return manage_dataset(cli, HM_STORE_ADD, 0);
}

static int run_remove(struct hm_cli *cli)
{
    return manage_dataset(cli, HM_STORE_REMOVE, 0);
}

static int run_status(struct hm_cli *cli)
{
    static const char *const headings[] = {
        "DATASET",       "NODE",   "STATE",    "LATEST WRITE", "DELAY",
        "RESPONSE TIME", "ERRORS", "LOCATION", "LAST CONTACT", NULL};
    static const struct {
        const char *key, *format; /* `format` is NULL for text columns */
        double unit;
        bool is_time;
    } columns[] = {{"node"},
                   {"state"},
                   {"latest_write_ms", "%.1f s ago", 1e-3, true},
                   {"delay_ms", "%.1f s", 1e-3},
                   {"response_ms", "%.1f ms", 1},
                   {"errors", "%.1f %%", 100},
                   {"location"},
                   {"last_contact_ms", "%.1f s ago", 1e-3, true}};
    double now = (double)hm_wall_ms() / 1e3;
    json_auto_t *all = NULL;
    json_t *dataset;
    json_t *replica;
    size_t i;
    size_t j;
    const char *requested = hm_cli_arg(cli, 0);
    struct hm_store_message one =
        HM_STORE_MSG(store_manage, .dataset = requested ? dataset_name(cli) : (struct hm_name){0});
    int code = request_store(cli, HM_STORE_REQUEST_STATUS, requested ? &one : NULL, 0, false, &all);
    if (code != 0) {
        return code;
    }
    hm_cli_table(cli, headings);
    hm_cli_json_array(cli, NULL);
    json_array_foreach(all, i, dataset) {
        const char *name = hm_json_text_at(dataset, "dataset");
        if (requested && strcmp(name, requested) != 0) {
            continue;
        }
        print_json(cli, dataset);
        json_array_foreach(json_object_get(dataset, "replicas"), j, replica) {
            hm_cli_cell(cli, "%.*s", HM_NAME_MAX, name);
            for (size_t k = 0; k < HM_COUNT(columns); k++) {
                const json_t *value = json_object_get(replica, columns[k].key);
                double number = json_number_value(value) * columns[k].unit;
                if (!columns[k].format) {
                    hm_cli_cell(cli, "%s", hm_json_text_at(replica, columns[k].key));
                } else if (!value || (number == 0 && columns[k].is_time)) {
                    hm_cli_cell(cli, "-"); /* a node without a replica has no measurements */
                } else {
                    if (columns[k].is_time) {
                        number = fmax(now - number, 0);
                    }
                    hm_cli_cell(cli, columns[k].format, number);
                }
            }
        }
    }
    hm_cli_json_close(cli);
    return 0;
}

/* ---- writing ---- */

static int write_change(struct hm_cli *cli, struct hm_store_change *change)
{
    struct timespec began;
    struct timespec ended;
    json_auto_t *json = NULL;
    struct hm_store_message message = HM_STORE_MSG(store_write, .dataset = dataset_name(cli),
                                                   .changes = change, .changes_count = 1);
    clock_gettime(CLOCK_MONOTONIC, &began);
    int code = request_store(cli, HM_STORE_REQUEST_WRITE, &message, WAIT_MS, true, &json);
    clock_gettime(CLOCK_MONOTONIC, &ended);
    if (code == 0) {
        hm_cli_print(cli, "saved on %d of %d replicas, %.1f ms",
                     (int)json_integer_value(json_object_get(json, "acks")),
                     (int)json_integer_value(json_object_get(json, "replicas")),
                     (double)(ended.tv_sec - began.tv_sec) * 1e3 +
                         (double)(ended.tv_nsec - began.tv_nsec) / 1e6);
    }
    return code;
}

/* Returns a file's content as a JSON value. On failure, prints an error and returns NULL. */
static json_t *read_file(struct hm_cli *cli, const char *path)
{
    HM_LOCAL(hm_arena, arena);
    FILE *file = fopen(path, "re");
    uint8_t *bytes = hm_arena_alloc(&arena, HM_ROW_FILE_BYTES_MAX + 1, 1);
    size_t size = file ? fread(bytes, 1, HM_ROW_FILE_BYTES_MAX + 1, file) : 0;
    json_t *value = NULL;
    if (!file || ferror(file) || size > HM_ROW_FILE_BYTES_MAX) {
        hm_cli_error(cli, HM_IO,
                     file ? "cannot read %s: the file is larger than %u KiB" : "cannot read %s",
                     path, HM_ROW_FILE_BYTES_MAX >> 10);
    } else {
        value = json_pack("{s:o}", "base64", hm_json_base64((struct hm_bytes){bytes, size}));
    }
    if (file) {
        fclose(file);
    }
    return value;
}

/* Reads NAME=TEXT, NAME:=JSON or NAME=@FILE. */
static int read_field(struct hm_cli *cli, const char *word, json_t *row)
{
    HM_LOCAL(hm_arena, arena);
    const char *equals = strchr(word, '=');
    bool is_json = equals && equals > word && equals[-1] == ':';
    size_t size = equals ? (size_t)(equals - word) - is_json : 0;
    json_t *value = NULL;
    if (size == 0) {
        return hm_cli_usage_error(
            cli, "invalid field '%s': use NAME=TEXT, NAME:=JSON or NAME=@FILE", word);
    }
    if (is_json) {
        value = json_loads(equals + 1, JSON_DECODE_ANY, NULL);
        if (!value) {
            return hm_cli_usage_error(cli, "'%s' is not valid JSON; for a text value, use %.*s=",
                                      equals + 1, (int)size, word);
        }
    } else if (equals[1] == '@') {
        value = read_file(cli, equals + 2);
        if (!value) {
            return 1;
        }
    } else {
        value = json_string(equals + 1);
    }
    return json_object_set_new(row, hm_arena_text(&arena, word, size), value) == 0
               ? 0
               : hm_cli_usage_error(
                     cli,
                     "field names and text values must be UTF-8; for binary data, use NAME=@FILE");
}

/* Changes the row that the arguments specify. `row` may be NULL. */
static int change_row(struct hm_cli *cli, enum hm_store_change_kind what, json_t *row,
                      uint32_t for_ms)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_store_change change = {
        .what = (uint8_t)what, .key = argument_bytes(cli, 1), .for_ms = for_ms};
    if (row) {
        change.row = hm_store_json_text(row, &arena);
    }
    return write_change(cli, &change);
}

static int run_set(struct hm_cli *cli)
{
    json_auto_t *row = json_object();
    uint32_t for_ms = 0;
    int code = hm_cli_option_ms(cli, 't', &for_ms);
    for (size_t i = 2; code == 0 && hm_cli_arg(cli, i); i++) {
        code = read_field(cli, hm_cli_arg(cli, i), row);
    }
    return code ? code : change_row(cli, HM_STORE_PATCH, row, for_ms);
}

static int run_delete(struct hm_cli *cli)
{
    const char *field = hm_cli_arg(cli, 2);
    json_auto_t *row = field ? json_pack("{s:n}", field) : NULL;
    if (field && !row) {
        return hm_cli_usage_error(cli, "the field name must be valid UTF-8");
    }
    return change_row(cli, field ? HM_STORE_PATCH : HM_STORE_DELETE, row, 0);
}

/* ---- reading ---- */

static void print_line(const json_t *value)
{
    HM_LOCAL(hm_buf, text);
    hm_json_append_escaped(value, JSON_COMPACT, &text);
    puts(hm_buf_text(&text));
}

/* Prints a field's raw value: text without quotes, a file as bytes, other values as JSON. */
static void print_field(const json_t *value)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_bytes bytes;
    if (hm_store_json_file(value, &arena, &bytes)) {
        fwrite(bytes.data, 1, bytes.size, stdout);
    } else if (json_is_string(value)) {
        puts(json_string_value(value));
    } else {
        print_line(value);
    }
}

static int run_get(struct hm_cli *cli)
{
    struct hm_store_message message = HM_STORE_MSG(store_read, .dataset = dataset_name(cli),
                                                   .single = true, .key = argument_bytes(cli, 1));
    const char *field = hm_cli_arg(cli, 2);
    json_auto_t *json = NULL;
    int code = request_store(cli, HM_STORE_REQUEST_READ, &message, WAIT_MS, !field, &json);
    if (code != 0) {
        return code;
    }
    const json_t *row = json_object_get(json, "row");
    if (!field) {
        HM_LOCAL(hm_buf, text);
        hm_json_append(row, JSON_INDENT(2), &text);
        char *rest = hm_buf_text(&text);
        for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
            hm_cli_print(cli, "%s", line);
        }
    } else if (json_object_get(row, field)) {
        print_field(json_object_get(row, field));
    } else {
        code = hm_cli_error(cli, HM_NOT_FOUND, "the row has no field %s", field);
    }
    return code;
}

/* Prints rows as lines for `import`, or as a table. */
static void print_rows(struct hm_cli *cli, const json_t *rows, bool as_lines)
{
    const json_t *item;
    size_t i;
    json_array_foreach(rows, i, item) {
        HM_LOCAL(hm_arena, arena);
        json_t *key = json_object_get(item, "key");
        json_t *row = json_object_get(item, "row");
        json_auto_t *line = json_is_null(row) ? json_pack("{s:O}", "delete", key)
                                              : json_pack("{s:O, s:O}", "put", key, "row", row);
        if (as_lines) {
            print_line(line);
        } else {
            hm_cli_cell(cli, "%s", json_string_value(key));
            hm_cli_cell(cli, "%s", hm_store_json_text(row, &arena).data);
            print_json(cli, item);
        }
    }
}

/* Prints the remaining parts of the last row of the response `list`, as lines for `import`. */
static int export_parts(struct hm_cli *cli, const json_t *list)
{
    const json_t *rows = json_object_get(list, "rows");
    const char *key = hm_json_text_at(json_array_get(rows, json_array_size(rows) - 1), "key");
    HM_LOCAL(hm_buf, after);
    hm_buf_append_text(&after, hm_json_text_at(list, "after_field"));
    while (after.size && !ferror(stdout)) {
        json_auto_t *part = nullptr;
        struct hm_store_message message =
            HM_STORE_MSG(store_read, .dataset = dataset_name(cli), .single = true,
                         .key = hm_bytes_of_text(key), .after = hm_buf_view(&after));
        int code = request_store(cli, HM_STORE_REQUEST_READ, &message, WAIT_MS, false, &part);
        if (code == hm_status_exit_code(HM_NOT_FOUND)) { /* the row was deleted meanwhile */
            json_auto_t *line = json_pack("{s:s}", "delete", key);
            print_line(line);
            return 0;
        }
        if (code != 0) {
            return code;
        }
        json_auto_t *line =
            json_pack("{s:s, s:O?}", HM_STORE_MERGE, key, "row", json_object_get(part, "row"));
        print_line(line);
        hm_buf_set(&after, hm_bytes_of_text(hm_json_text_at(part, "after_field")));
    }
    return 0;
}

/* Fetches rows page by page and prints them as lines or as a table. With --last, the pages
 * arrive in reverse order and are printed at the end. `version` receives the version of the
 * first page. */
static int read_rows(struct hm_cli *cli, struct hm_store_read *read, bool as_lines,
                     struct hm_buf *version)
{
    struct hm_store_message message = {.kind = HM_KIND_store_read};
    json_auto_t *last = json_array();
    json_auto_t *page = NULL; /* rows of the previous response */
    size_t gone = 0;          /* cursor rows of `page` that were deleted */
    json_t *rows;
    size_t i;
    bool more = true;
    int code = 0;
    for (bool is_first = true; more; is_first = false) {
        json_auto_t *json = NULL;
        size_t count = json_array_size(page);
        const json_t *edge = json_array_get(page, read->last ? gone : count - 1 - gone);
        *(read->last ? &read->before : &read->after) =
            hm_bytes_of_text(hm_json_text_at(edge, "key"));
        message.store_read = *read;
        code = request_store(cli, HM_STORE_REQUEST_READ, &message, read->wait_ms + WAIT_MS, false,
                             &json);
        if (code == hm_status_exit_code(HM_NOT_FOUND) && ++gone < hm_min(count, GONE_MAX)) {
            continue; /* the cursor row was deleted; try its neighbor */
        }
        if (code != 0) {
            break;
        }
        rows = json_object_get(json, "rows");
        count = json_array_size(rows);
        if (read->last) {
            json_array_insert(last, 0, rows);
            read->max_count -= (uint32_t)count;
        } else {
            print_rows(cli, rows, as_lines);
            code = export_parts(cli, json);
        }
        if (is_first) {
            hm_buf_set(version, hm_bytes_of_text(hm_json_text_at(json, "version")));
        }
        json_decref(page);
        page = json_incref(rows);
        gone = 0;
        more = code == 0 && json_is_true(json_object_get(json, "more")) && !ferror(stdout);
    }
    json_array_foreach(last, i, rows) {
        print_rows(cli, rows, as_lines);
    }
    fflush(stdout);
    return code;
}

static int run_list(struct hm_cli *cli)
{
    static const char *const headings[] = {"KEY", "ROW", NULL};
    const char *by = hm_cli_option(cli, 'b');
    struct hm_store_read read = {.dataset = dataset_name(cli),
                                 .key = argument_bytes(cli, 1),
                                 .by = hm_bytes_of_text(by ? by : "")};
    HM_LOCAL(hm_buf, version);
    int code = read_number(cli, 'n', "last", UINT32_MAX, &read.max_count);
    read.last = read.max_count != 0;
    if (code == 0) {
        hm_cli_table(cli, headings);
        hm_cli_json_array(cli, NULL);
        code = read_rows(cli, &read, false, &version);
        hm_cli_json_close(cli);
    }
    return code;
}

static int run_export(struct hm_cli *cli)
{
    struct hm_store_read read = {.dataset = dataset_name(cli), .max_count = HM_STORE_READ_IN_PARTS};
    HM_LOCAL(hm_buf, version);
    return read_rows(cli, &read, true, &version);
}

static int run_follow(struct hm_cli *cli)
{
    struct hm_store_read read = {.dataset = dataset_name(cli), .key = argument_bytes(cli, 1)};
    HM_LOCAL(hm_buf, version);
    int code;
    while ((code = read_rows(cli, &read, true, &version)) == 0 && !ferror(stdout)) {
        read.wait_ms = FOLLOW_MS;
        read.since = hm_buf_view(&version);
    }
    return code;
}

static int run_query(struct hm_cli *cli)
{
    struct hm_store_message message =
        HM_STORE_MSG(store_read, .dataset = dataset_name(cli), .sql = argument_bytes(cli, 1));
    static json_t *json; /* owns the headings until the table is printed */
    const char *headings[COLUMNS_MAX + 1] = {NULL};
    json_t *item;
    json_t *value;
    size_t i;
    size_t j;
    int code = request_store(cli, HM_STORE_REQUEST_READ, &message, WAIT_MS, true, &json);
    if (code != 0) {
        return code;
    }
    json_array_foreach(json_object_get(json, "columns"), i, item) {
        if (i < COLUMNS_MAX) {
            headings[i] = json_string_value(item);
        }
    }
    headings[0] = headings[0] ? headings[0] : "?"; /* a forged response may have no columns */
    hm_cli_table(cli, headings);
    json_array_foreach(json_object_get(json, "rows"), i, item) {
        json_array_foreach(item, j, value) {
            HM_LOCAL(hm_arena, arena);
            const void *text = json_is_string(value) ? (const void *)json_string_value(value)
                                                     : hm_store_json_text(value, &arena).data;
            if (j < COLUMNS_MAX) {
                hm_cli_cell(cli, "%s", (const char *)text);
            }
        }
    }
    return 0;
}

/* ---- importing ---- */

struct import {
    struct hm_cli *cli;
    /* The current batch, whose keys and rows are in `arena`. */
    struct hm_store_change changes[IMPORT_BATCH_ROWS];
    unsigned long lines[IMPORT_BATCH_ROWS];
    uint32_t count;
    size_t bytes;
    struct hm_arena arena;
    unsigned long row_count; /* a row in several parts counts once */
    unsigned long refused_count;
};

/* Writes `count` changes of the batch, beginning at `first`. If the store refuses them, sends each
 * change alone, so that one row cannot keep the other rows out. Returns an exit code for any other
 * error, such as a full disk. */
static int import_changes(struct import *import, uint32_t first, uint32_t count)
{
    struct hm_cli *cli = import->cli;
    struct hm_cli_reply reply;
    struct hm_store_message message =
        HM_STORE_MSG(store_write, .dataset = dataset_name(cli), .changes = &import->changes[first],
                     .changes_count = count);
    int code = send_request(cli, HM_STORE_REQUEST_WRITE, &message, WAIT_MS, &reply);
    if (code == 0) {
        return 0;
    }
    if (reply.status != HM_TOO_LARGE && reply.status != HM_BAD_ARGUMENT) {
        (void)hm_cli_error(cli, HM_OK, "the lines before line %lu were imported%s",
                           import->lines[first],
                           import->refused_count ? ", except the refused lines" : "");
        return code;
    }
    if (count == 1) {
        (void)hm_cli_error(cli, HM_OK, "line %lu was refused", import->lines[first]);
        import->refused_count++;
        return 0;
    }
    code = 0;
    for (uint32_t i = 0; i < count && code == 0; i++) {
        code = import_changes(import, first + i, 1);
    }
    return code;
}

static int flush_batch(struct import *import)
{
    int code = import->count ? import_changes(import, 0, import->count) : 0;
    if (code == 0 && import->count && hm_cli_option(import->cli, 'p')) {
        hm_cli_print(import->cli, "%lu", import->lines[import->count - 1]);
        fflush(stdout);
    }
    hm_arena_clear(&import->arena);
    import->count = 0;
    import->bytes = 0;
    return code;
}

/* Parses a line: a change as in an HTTP request, or a further part of an exported row. */
static bool parse_line(const json_t *json, struct hm_arena *arena, struct hm_store_change *out)
{
    const char *key = json_string_value(json_object_get(json, HM_STORE_MERGE));
    const json_t *row = json_object_get(json, "row");
    if (!key || !row || json_object_size(json) != 2) {
        return hm_store_json_change(json, arena, out);
    }
    *out = (struct hm_store_change){.what = HM_STORE_PATCH,
                                    .key = hm_arena_copy(arena, hm_bytes_of_text(key)),
                                    .row = hm_store_json_text(row, arena),
                                    .behind = hm_bytes_of_text(HM_STORE_MERGE)};
    return true;
}

static int import_line(struct import *import, unsigned long line, const char *text, size_t size)
{
    if (import->count == IMPORT_BATCH_ROWS || import->bytes + size > HM_ROW_BYTES_MAX) {
        int code = flush_batch(import);
        if (code != 0) {
            return code;
        }
    }
    json_error_t error;
    json_auto_t *json = json_loadb(text, size, 0, &error);
    struct hm_store_change *change = &import->changes[import->count];
    if (!parse_line(json, &import->arena, change)) {
        int code = flush_batch(import);
        const char *lookalike =
            hm_text_find_lookalike((struct hm_bytes){(const uint8_t *)text, size});
        const char *cause = lookalike ? lookalike : error.text;
        return code ? code
                    : hm_cli_error(import->cli, HM_BAD_ARGUMENT,
                                   "line %lu does not have the form {\"put\": KEY, \"row\": "
                                   "{..}}%s%s; the preceding lines were imported",
                                   line, json ? "" : ": ", json ? "" : cause);
    }
    const json_t *until = json_object_get(json_object_get(json, "row"), "until");
    /* Also skip rows that would expire during the write. */
    if (hm_expiry_ms(until) < (int64_t)hm_wall_ms() + WAIT_MS) {
        (void)hm_cli_error(import->cli, HM_OK, "skipped line %lu: row %.*s has expired", line,
                           HM_TEXT(change->key));
        return 0;
    }
    import->lines[import->count++] = line;
    import->bytes += size;
    if (change->behind.size == 0) {
        import->row_count++;
    }
    return 0;
}

static int run_import(struct hm_cli *cli)
{
    struct import import = {.cli = cli};
    unsigned long line = 0;
    size_t capacity = 0;
    char *text = NULL;
    int code = 0;
    for (ssize_t size; code == 0 && (size = getline(&text, &capacity, stdin)) >= 0;) {
        struct hm_bytes content = {(const uint8_t *)text, (size_t)size};
        const char *unreadable = line++ == 0 ? hm_text_skip_mark(&content) : nullptr;
        if (unreadable) {
            code = hm_cli_error(cli, HM_BAD_ARGUMENT, "nothing was imported: %s", unreadable);
        } else if (strspn((const char *)content.data, " \t\r\n") < content.size) {
            code = import_line(&import, line, (const char *)content.data, content.size);
        }
    }
    if (code == 0) {
        code = flush_batch(&import);
    }
    free(text);
    hm_arena_fini(&import.arena);
    if (code == 0 && import.refused_count) {
        return hm_cli_error(cli, HM_TOO_LARGE,
                            "the import is incomplete: %lu of %lu lines were refused. Correct "
                            "those lines, and import them again",
                            import.refused_count, line);
    }
    if (code == 0) {
        hm_cli_print(cli, "%lu rows imported", import.row_count);
        hm_cli_json_number(cli, NULL, import.row_count);
    }
    return code;
}

/* ---- command table ---- */

static const struct hm_cli_option create_options[] = {
    {"replicas", 'r', "N", "Number of nodes that store the dataset (default: 3)"}, {0}};
static const struct hm_cli_option drop_options[] = {
    {"yes", 'y', NULL, "Do not ask for confirmation"}, {0}};
static const struct hm_cli_option set_options[] = {
    {"ttl", 't', "TIME", "Expire the row after this time, such as 30m"}, {0}};
static const struct hm_cli_option import_options[] = {
    {"progress", 'p', NULL, "Print the number of finished lines after each batch"}, {0}};
static const struct hm_cli_option list_options[] = {
    {"last", 'n', "N", "List only the last N rows"},
    {"by", 'b', "FIELD", "Sort the rows by this field"},
    {0}};

static const struct hm_cli_command all[] = {
    {"create", "DATASET", .help = "create a dataset",
     .doc = "Create a dataset. The replicas are placed on nodes with the store role, as far apart "
            "as possible according to the node tag location=LATITUDE,LONGITUDE.",
     .example = "blog --replicas 3", .options = create_options, .run = run_create},
    {"drop", "DATASET", .help = "delete a dataset and all its rows", .example = "blog",
     .options = drop_options, .run = run_drop},
    {"set", "DATASET KEY FIELD=VALUE..", .help = "set fields of a row, creating the row if needed",
     .doc = "Set fields of a row, and create the row if it does not exist. NAME=TEXT sets a "
            "string, NAME:=JSON sets a number, list or other JSON value, and NAME=@FILE sets the "
            "content of a file.",
     .example = "blog user:ann name=Ann age:=33", .options = set_options, .run = run_set},
    {"get", "DATASET KEY [FIELD]", .help = "show a row, or the raw value of a field",
     .example = "blog user:ann name", .run = run_get},
    {"delete", "DATASET KEY [FIELD]", .help = "delete a row or a field",
     .example = "blog user:ann name", .run = run_delete},
    {"list", "DATASET [PREFIX]", .help = "list rows in key order",
     .example = "blog user: --last 20", .options = list_options, .run = run_list},
    {"follow", "DATASET [PREFIX]", .help = "print rows, then stream changes until Ctrl-C",
     .example = "blog inbox:bob:", .run = run_follow},
    {"query", "DATASET SELECT", .help = "run an SQL query on the view rows(key, row)",
     .example = "blog \"SELECT key, row->>'name' FROM rows WHERE row->>'country' = 'se'\"",
     .run = run_query},
    {"status", "[DATASET]", .help = "show the replicas of datasets", .run = run_status},
    {"add", "DATASET NODE", .help = "add a replica on a node", .example = "blog web2",
     .run = run_add},
    {"remove", "DATASET NODE", .help = "remove the replica from a node", .example = "blog web2",
     .run = run_remove},
    {"export", "DATASET", .help = "print all rows, one JSON object per line", .example = "blog",
     .doc = "Print all rows, one JSON object per line. If concurrent patches have grown a row "
            "beyond the limits, further lines with the key \"merge\" contain the rest of that row.",
     .run = run_export},
    {"import", "DATASET", .help = "import exported rows from standard input", .example = "blog",
     .doc = "Import exported rows from standard input. If the store refuses a line, the command "
            "names that line, imports the other lines, and exits with code 1.",
     .options = import_options, .run = run_import},
    {"query-file", "FILE", .help = "query a dataset file without a running node",
     .doc =
         "Read a SELECT statement from standard input, run it on a dataset file from the data "
         "directory, and print the result as JSON. Use this command, for example, to read data "
         "after the loss of a cluster. The limits of `query` apply: 1 second and 64 MiB of memory.",
     .example = "/var/lib/hivemind/store/blog-0123456789abcdef.db", .run = hm_store_serve_query}};
static const struct hm_cli_command *const commands[] = {
    &all[0], &all[1], &all[2],  &all[3],  &all[4],  &all[5],  &all[6], &all[7],
    &all[8], &all[9], &all[10], &all[11], &all[12], &all[13], NULL};

extern const struct hm_commands hm_store_commands;

const struct hm_commands hm_store_commands = {
    .abi = HM_ABI,
    .help = "manage replicated datasets",
    .doc = "Manage datasets. A dataset is a table that is replicated on several nodes. Each "
           "replica accepts reads and writes, even during a network partition.",
    .list = commands,
};
