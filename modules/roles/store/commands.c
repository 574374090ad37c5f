/* The `hivemind store` commands. They run in the CLI process and send requests to a node. */
#include "modules/roles/store/backup/dump_backup.h"
#include "modules/roles/store/backup/dump_restore.h"
#include "modules/roles/store/cli/cli_requests.h"
#include "modules/roles/store/cli/row_import.h"
#include "modules/roles/store/cli/row_listing.h"
#include "modules/roles/store/json_format.h"
#include "modules/roles/store/query_process.h"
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

#define FOLLOW_MS   20000u /* long-poll timeout */
#define COLUMNS_MAX 32     /* maximum number of columns shown for a query */

static struct hm_bytes argument_bytes(const struct hm_cli *cli, size_t argument_index)
{
    const char *word = hm_cli_arg(cli, argument_index);
    return hm_bytes_of_text(word ? word : "");
}

/* ---- datasets ---- */

static int manage_dataset(struct hm_cli *cli, enum hm_store_manage_kind what, uint32_t copies)
{
    struct hm_store_message message =
        HM_STORE_MSG(store_manage, .what = (uint8_t)what, .dataset = hm_store_dataset_argument(cli),
                     .copies = (uint8_t)copies);
    HM_LOCAL(hm_buf, names);
    json_auto_t *json = NULL;
    json_t *name;
    size_t i;
    const char *node = hm_cli_arg(cli, 1);
    if (node && !hm_name_set(&message.store_manage.node, node, strlen(node))) {
        return hm_cli_usage_error(cli, "invalid node name: the limit is %d bytes", HM_NAME_MAX);
    }
    int code = hm_store_request_json(cli, HM_STORE_REQUEST_MANAGE, &message, HM_STORE_WAIT_MS, true,
                                     &json);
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
    struct hm_store_message one = HM_STORE_MSG(
        store_manage, .dataset = requested ? hm_store_dataset_argument(cli) : (struct hm_name){0});
    int code = hm_store_request_json(cli, HM_STORE_REQUEST_STATUS, requested ? &one : NULL, 0,
                                     false, &all);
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
        hm_store_print_json(cli, dataset);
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
    struct hm_store_message message =
        HM_STORE_MSG(store_write, .dataset = hm_store_dataset_argument(cli), .changes = change,
                     .changes_count = 1);
    clock_gettime(CLOCK_MONOTONIC, &began);
    int code =
        hm_store_request_json(cli, HM_STORE_REQUEST_WRITE, &message, HM_STORE_WAIT_MS, true, &json);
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
    struct hm_store_message message =
        HM_STORE_MSG(store_read, .dataset = hm_store_dataset_argument(cli), .single = true,
                     .key = argument_bytes(cli, 1));
    const char *field = hm_cli_arg(cli, 2);
    json_auto_t *json = NULL;
    int code = hm_store_request_json(cli, HM_STORE_REQUEST_READ, &message, HM_STORE_WAIT_MS, !field,
                                     &json);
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

static int run_list(struct hm_cli *cli)
{
    static const char *const headings[] = {"KEY", "ROW", NULL};
    const char *by = hm_cli_option(cli, 'b');
    struct hm_store_read read = {.dataset = hm_store_dataset_argument(cli),
                                 .key = argument_bytes(cli, 1),
                                 .by = hm_bytes_of_text(by ? by : "")};
    HM_LOCAL(hm_buf, version);
    int code = read_number(cli, 'n', "last", UINT32_MAX, &read.max_count);
    read.last = read.max_count != 0;
    if (code == 0) {
        hm_cli_table(cli, headings);
        hm_cli_json_array(cli, NULL);
        code = hm_store_list_rows(cli, &read, nullptr, &version);
        hm_cli_json_close(cli);
    }
    return code;
}

static bool print_lines(void *, struct hm_bytes lines, size_t)
{
    if (lines.size) {
        fwrite(lines.data, 1, lines.size, stdout);
    }
    return fflush(stdout) == 0 && !ferror(stdout);
}

static const struct hm_line_sink standard_output = {.write = print_lines};

static int run_export(struct hm_cli *cli)
{
    struct hm_store_read read = {.dataset = hm_store_dataset_argument(cli),
                                 .max_count = HM_STORE_READ_IN_PARTS};
    HM_LOCAL(hm_buf, version);
    return hm_store_list_rows(cli, &read, &standard_output, &version);
}

static int run_follow(struct hm_cli *cli)
{
    struct hm_store_read read = {.dataset = hm_store_dataset_argument(cli),
                                 .key = argument_bytes(cli, 1)};
    HM_LOCAL(hm_buf, version);
    int code;
    while ((code = hm_store_list_rows(cli, &read, &standard_output, &version)) == 0 &&
           !ferror(stdout)) {
        read.wait_ms = FOLLOW_MS;
        read.since = hm_buf_view(&version);
    }
    return code;
}

static int run_query(struct hm_cli *cli)
{
    struct hm_store_message message = HM_STORE_MSG(
        store_read, .dataset = hm_store_dataset_argument(cli), .sql = argument_bytes(cli, 1));
    static json_t *json; /* owns the headings until the table is printed */
    const char *headings[COLUMNS_MAX + 1] = {NULL};
    json_t *item;
    json_t *value;
    size_t i;
    size_t j;
    int code =
        hm_store_request_json(cli, HM_STORE_REQUEST_READ, &message, HM_STORE_WAIT_MS, true, &json);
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

/* ---- command table ---- */

static const struct hm_cli_option create_options[] = {
    {"replicas", 'r', "N", "Number of nodes that store the dataset (default: 3)"}, {0}};
static const struct hm_cli_option confirmation_options[] = {
    {"yes", 'y', NULL, "Do not ask for confirmation"}, {0}};
static const struct hm_cli_option set_options[] = {
    {"ttl", 't', "TIME", "Expire the row after this time, such as 30m"}, {0}};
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
     .options = confirmation_options, .run = run_drop},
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
     .run = hm_store_run_import},
    {"backup", "DIR", .help = "save all datasets to a directory", .example = "/root/rows",
     .doc = "Save each dataset to DIR/store/DATASET.gz, as the daily backup does. If a dataset "
            "cannot be saved, the command keeps its previous dump, saves the other datasets, and "
            "exits with code 1. Otherwise the command deletes the dumps in DIR/store that are "
            "more than a week old.",
     .run = hm_store_run_backup},
    {"restore", "DIR [DATASET]", .help = "restore datasets from a backup",
     .example = "/var/backups/hivemind blog",
     .doc = "Restore datasets from a backup directory, as `hivemind restore` does. Run this "
            "command as root. Without DATASET, the command restores only the datasets that were "
            "lost with this machine's disk, and prints the command for each other dataset. With "
            "DATASET, the command creates that dataset if necessary, and DIR may also be a single "
            "dump, such as store/before/blog.gz.\vThe import skips the keys that the dataset "
            "already has. The command asks for confirmation before it adds rows to a dataset that "
            "has rows, and before it recreates a dataset whose replicas are gone. If the command "
            "is interrupted, run it again. See `hivemind help datasets` for all cases.",
     .options = confirmation_options, .run = hm_store_run_restore},
    {"query-file", "FILE", .help = "query a dataset file without a running node",
     .doc =
         "Read a SELECT statement from standard input, run it on a dataset file from the data "
         "directory, and print the result as JSON. Use this command, for example, to read data "
         "after the loss of a cluster. The limits of `query` apply: 1 second and 64 MiB of memory.",
     .example = "/var/lib/hivemind/store/blog-0123456789abcdef.db", .run = hm_store_serve_query}};
static const struct hm_cli_command *const commands[] = {
    &all[0], &all[1],  &all[2],  &all[3],  &all[4],  &all[5],  &all[6],  &all[7], &all[8],
    &all[9], &all[10], &all[11], &all[12], &all[13], &all[14], &all[15], NULL};

extern const struct hm_commands hm_store_commands;

const struct hm_commands hm_store_commands = {
    .abi = HM_ABI,
    .help = "manage replicated datasets",
    .doc = "Manage datasets. A dataset is a table that is replicated on several nodes. Each "
           "replica accepts reads and writes, even during a network partition.",
    .list = commands,
};
