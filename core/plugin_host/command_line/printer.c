/* Output of commands: tables, JSON, and errors on stderr. */
#include "core/plugin_host/command_line/cli.h"

#include "core/base/release.h"
#include "core/base/secrets.h"
#include "core/io/os/journald.h"

#include <stdarg.h>
#include <stdio.h>

void hm_text_table_print(const struct hm_text_table *table)
{
    HM_LOCAL(hm_buf, text);
    hm_text_table_format(table, &text);
    fwrite(text.data, 1, text.size, stdout);
}

static void print_json(json_t *json, size_t flags)
{
    HM_LOCAL(hm_buf, text);
    hm_json_append_escaped(json, flags, &text);
    hm_put_u8(&text, '\n');
    fwrite(text.data, 1, text.size, stdout);
    json_decref(json);
}

void hm_json_print(json_t *json)
{
    print_json(json, JSON_INDENT(2));
}

void hm_json_print_line(json_t *json)
{
    print_json(json, JSON_COMPACT);
}

void hm_json_print_index(uint64_t index)
{
    hm_json_print(json_pack("{s:I}", "index", (json_int_t)index));
}

/* ---- errors ---- */

void hm_print_error(const char *format, ...)
{
    va_list arguments;
    HM_AUTO_FREE char *text = NULL;
    HM_LOCAL(hm_buf, line);
    va_start(arguments, format);
    int size = vasprintf(&text, format, arguments);
    va_end(arguments);
    hm_buf_append_text(&line, "hivemind: ");
    hm_hide_secrets(&line, size < 0 ? format : text);
    hm_put_u8(&line, '\n');
    hm_journald_log(HM_PRIORITY_ERROR, hm_buf_view(&line));
}

bool hm_succeeded_or_report(enum hm_status status, struct hm_buf *error)
{
    if (status != HM_OK) {
        hm_print_error("%s", hm_buf_text(error));
    }
    hm_buf_fini(error);
    return status == HM_OK;
}

int hm_print_no_response(enum hm_status status, uint32_t waited_ms)
{
    switch (status) {
    case HM_TIMEOUT:
        hm_print_error("the node did not respond within %u ms. Use --timeout to wait longer",
                       waited_ms);
        return EXIT_UNREACHABLE;
    case HM_BAD_BYTES:
        hm_print_error(
            "cannot parse the node's response. Check that the node runs the same version "
            "as this command (" HM_VERSION ")");
        return EXIT_FAILED;
    default:
        hm_print_error(
            "the node closed the connection, possibly because it is restarting. Check the "
            "node's log");
        return EXIT_UNREACHABLE;
    }
}

int hm_print_status_error(uint16_t status, struct hm_bytes reason)
{
    const char *text = hm_status_text((enum hm_status)status);
    if (status == HM_OK) { /* the response has an unexpected kind */
        return hm_print_no_response(HM_BAD_BYTES, 0);
    }
    if (reason.size && status == HM_CONFLICT) { /* not every conflict is with a newer change */
        hm_print_error("%.*s", HM_TEXT(reason));
    } else if (reason.size) {
        hm_print_error("%s: %.*s", text, HM_TEXT(reason));
    } else {
        hm_print_error("%s", text);
    }
    return hm_status_exit_code((enum hm_status)status);
}
