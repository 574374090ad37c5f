/* Output of the commands of roles (hivemind/command.h): text, tables and JSON. */
#include "core/plugin_host/command_line/module_commands.h"

#include "core/base/utf8.h"
#include "core/base/words.h"

#include <stdio.h>
#include <string.h>

#define LINE_BYTES (300u << 10) /* a record of a zone file may take a line of 256 KiB */

void hm_cli_print(struct hm_cli *cli, const char *format, ...)
{
    char text[LINE_BYTES];
    if (!cli->invocation->options.json) {
        HM_FORMAT(text, format);
        /* Sanitize the text, much of which comes from other nodes. */
        hm_utf8_make_plain(text, strlen(text));
        puts(text);
    }
}

void hm_cli_append_word(struct hm_buf *command, const char *word)
{
    hm_text_put_word(command, word);
}

void hm_cli_table(struct hm_cli *cli, const char *const *headings)
{
    if (cli->table.columns && !cli->invocation->options.json) {
        hm_text_table_print(&cli->table);
        puts("");
    }
    hm_text_table_fini(&cli->table);
    for (; *headings; headings++) {
        hm_text_table_add_column(&cli->table, *headings);
    }
}

void hm_cli_cell(struct hm_cli *cli, const char *format, ...)
{
    char text[LINE_BYTES];
    HM_ASSERT(cli->table.columns > 0);
    HM_FORMAT(text, format);
    hm_utf8_make_plain(text, strlen(text));
    hm_text_table_put(&cli->table, hm_bytes_of_text(text));
}

/* ---- JSON ---- */

/* Adds a value to the open object or array, which takes it over. */
static void put_json(struct hm_cli *cli, const char *key, json_t *value)
{
    json_t *parent = cli->depth ? cli->json[cli->depth - 1] : NULL;
    if (!parent) {
        HM_ASSERT(!cli->json_root); /* there can only be one outermost value */
        cli->json_root = value;
    } else if (json_is_array(parent)) {
        json_array_append_new(parent, value);
    } else {
        HM_ASSERT(key != NULL);
        json_object_set_new(parent, key, value);
    }
}

static void open_value(struct hm_cli *cli, const char *key, json_t *value)
{
    HM_ASSERT(cli->depth < HM_CLI_DEPTH_MAX);
    put_json(cli, key, value);
    cli->json[cli->depth++] = value;
}

void hm_cli_json_object(struct hm_cli *cli, const char *key)
{
    open_value(cli, key, json_object());
}

void hm_cli_json_array(struct hm_cli *cli, const char *key)
{
    open_value(cli, key, json_array());
}

void hm_cli_json_close(struct hm_cli *cli)
{
    HM_ASSERT(cli->depth > 0);
    cli->depth--;
}

void hm_cli_json_text(struct hm_cli *cli, const char *key, const void *text, size_t size)
{
    HM_LOCAL(hm_buf, copy);
    hm_buf_append(&copy, text, size);
    hm_utf8_make_plain(copy.data, copy.size);
    put_json(cli, key, hm_json_text(hm_buf_view(&copy)));
}

void hm_cli_json_number(struct hm_cli *cli, const char *key, uint64_t number)
{
    put_json(cli, key, json_integer((json_int_t)number));
}

void hm_cli_json_flag(struct hm_cli *cli, const char *key, bool flag)
{
    put_json(cli, key, json_boolean(flag));
}

bool hm_cli_json_value(struct hm_cli *cli, const char *key, const void *json, size_t size)
{
    json_t *value = json_loadb(json, size, JSON_DECODE_ANY, NULL);
    if (value) {
        put_json(cli, key, value);
    }
    return value != NULL;
}

/* ---- printing ---- */

void hm_cli_flush_output(struct hm_cli *cli)
{
    if (cli->invocation->options.json && cli->json_root) {
        hm_json_print(cli->json_root);
        cli->json_root = NULL;
    } else if (!cli->invocation->options.json && cli->table.columns) {
        hm_text_table_print(&cli->table);
    }
}

void hm_cli_free_output(struct hm_cli *cli)
{
    hm_text_table_fini(&cli->table);
    json_decref(cli->json_root);
    hm_buf_fini(&cli->reason);
}
