#include "core/base/log_fields.h"

#include "core/base/memory.h"
#include "core/base/utf8.h"

#include <stdio.h>
#include <string.h>

static constexpr size_t VALUE_BYTES_MAX = 800;

/* Returns the size of the output that the part of `format` before `end` produces. */
static size_t measure_output(const char *format, const char *end, va_list arguments)
{
    HM_LOCAL(hm_buf, prefix);
    hm_buf_append(&prefix, format, (size_t)(end - format));
    va_list copy;
    va_copy(copy, arguments);
    int size = vsnprintf(nullptr, 0, hm_buf_text(&prefix), copy);
    va_end(copy);
    return size > 0 ? (size_t)size : 0;
}

static bool needs_quotes(struct hm_bytes value)
{
    return !hm_utf8_is_printable(value) ||
           HM_FIND(value.data, value.size, byte, *byte <= ' ' || strchr("\"=\\", *byte));
}

static void put_value(struct hm_buf *out, struct hm_bytes value, bool has_quotes)
{
    value.size = hm_min(value.size, VALUE_BYTES_MAX);
    const char *quote = !has_quotes && value.size > 0 && needs_quotes(value) ? "\"" : "";
    hm_buf_append_text(out, quote);
    HM_EACH(value.data, value.size, byte) {
        if (*byte == '"' || *byte == '\\') {
            hm_put_u8(out, '\\');
        }
        hm_put_u8(out, *byte);
    }
    hm_buf_append_text(out, quote);
}

/* Only the format shows where a value ends, so each value is located in the output by formatting
 * the parts of the format before and through the value. */
void hm_log_fields_format(struct hm_buf *out, const char *format, va_list arguments)
{
    size_t size = measure_output(format, format + strlen(format), arguments);
    HM_AUTO_FREE uint8_t *text = hm_alloc(size + 1, 1);
    va_list copy;
    va_copy(copy, arguments);
    (void)vsnprintf((char *)text, size + 1, format, copy);
    va_end(copy);
    size_t done = 0;
    for (const char *at = strchr(format, '='); at; at = strchr(at, '=')) {
        bool has_quotes = at[1] == '"';
        const char *value = at + (has_quotes ? 2 : 1);
        at = value + strcspn(value, has_quotes ? "\"" : " ");
        size_t first = measure_output(format, value, arguments);
        size_t end = measure_output(format, at, arguments);
        if (first < done || end < first || end > size) {
            break; /* the format is invalid */
        }
        hm_buf_append(out, text + done, first - done);
        put_value(out, (struct hm_bytes){text + first, end - first}, has_quotes);
        done = end;
    }
    hm_buf_append(out, text + done, size - done);
}
