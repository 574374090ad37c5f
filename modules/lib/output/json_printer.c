#include "modules/lib/output/json_printer.h"

#include <hivemind/base.h>
#include <hivemind/codec.h>

#include <string.h>

#define INDENT_SPACES 2u

static void break_line(struct hm_json_printer *printer)
{
    if (printer->is_indented) {
        size_t spaces = (size_t)printer->depth * INDENT_SPACES;
        hm_put_u8(printer->out, '\n');
        memset(hm_buf_extend(printer->out, spaces), ' ', spaces);
    }
}

/* RFC 8259, section 7. */
static bool needs_escape(char character)
{
    return (unsigned char)character < 0x20 || character == '"' || character == '\\';
}

static void put_string(struct hm_buf *out, const char *text, size_t size)
{
    if (HM_FIND(text, size, character, needs_escape(*character))) {
        json_auto_t *string = json_stringn_nocheck(text, size);
        hm_json_append(string, 0, out);
        return;
    }
    uint8_t *quoted = hm_buf_extend(out, size + 2);
    quoted[0] = quoted[size + 1] = '"';
    memcpy(quoted + 1, text, size);
}

static void put_integer(struct hm_buf *out, json_int_t number)
{
    char digits[sizeof "-9223372036854775808"];
    char *first = digits + sizeof digits;
    uint64_t rest = number < 0 ? 0 - (uint64_t)number : (uint64_t)number;
    do {
        *--first = (char)('0' + rest % 10);
        rest /= 10;
    } while (rest > 0);
    if (number < 0) {
        *--first = '-';
    }
    hm_buf_append(out, first, (size_t)(digits + sizeof digits - first));
}

void hm_json_printer_open(struct hm_json_printer *printer, char bracket)
{
    hm_put_u8(printer->out, (uint8_t)bracket);
    printer->depth++;
    printer->has_items = false;
}

void hm_json_printer_close(struct hm_json_printer *printer, char bracket)
{
    HM_ASSERT(printer->depth > 0);
    printer->depth--;
    if (printer->has_items) {
        break_line(printer);
    }
    hm_put_u8(printer->out, (uint8_t)bracket);
    printer->has_items = true; /* the closed value is an item of the enclosing value */
}

void hm_json_printer_begin_item(struct hm_json_printer *printer, const char *key)
{
    if (printer->has_items) {
        hm_put_u8(printer->out, ',');
    }
    printer->has_items = true;
    break_line(printer);
    if (key) {
        put_string(printer->out, key, strlen(key));
        hm_buf_append_text(printer->out, printer->is_indented ? ": " : ":");
    }
}

void hm_json_printer_put(struct hm_json_printer *printer, const json_t *value)
{
    size_t index;
    const char *key;
    json_t *item;
    switch (json_typeof(value)) {
    case JSON_OBJECT:
        hm_json_printer_open(printer, '{');
        json_object_foreach((json_t *)(uintptr_t)value, key, item) {
            hm_json_printer_begin_item(printer, key);
            hm_json_printer_put(printer, item);
        }
        hm_json_printer_close(printer, '}');
        break;
    case JSON_ARRAY:
        hm_json_printer_open(printer, '[');
        json_array_foreach(value, index, item) {
            hm_json_printer_begin_item(printer, NULL);
            hm_json_printer_put(printer, item);
        }
        hm_json_printer_close(printer, ']');
        break;
    case JSON_STRING:
        put_string(printer->out, json_string_value(value), json_string_length(value));
        break;
    case JSON_INTEGER:
        put_integer(printer->out, json_integer_value(value));
        break;
    case JSON_TRUE:
    case JSON_FALSE:
        hm_buf_append_text(printer->out, json_is_true(value) ? "true" : "false");
        break;
    default:
        hm_json_append(value, 0, printer->out);
        break;
    }
}

void hm_json_printer_add_item(struct hm_json_printer *printer, json_t *value)
{
    if (value) { /* like json_array_append_new, which skips the result of a failed json_pack */
        hm_json_printer_begin_item(printer, NULL);
        hm_json_printer_put(printer, value);
        json_decref(value);
    }
}
