#include "modules/dns/file/generate_directive.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define WIDTH_MAX 255u /* maximum width of a generated field: the size of a domain name */

struct form {
    long long offset; /* added to the counter; also applies to a later `$`, as in BIND */
    unsigned width;
    char base;
};

/* Parses a number below 2^31, and advances `at`. */
static bool parse_number(const char **at, uint32_t *out)
{
    char *end;
    unsigned long number = **at >= '0' && **at <= '9' ? strtoul(*at, &end, 10) : ULONG_MAX;
    if (number > INT32_MAX) {
        return false;
    }
    *out = (uint32_t)number;
    *at = end;
    return true;
}

bool hm_dns_generate_range_parse(const char *word, struct hm_dns_generate_range *out)
{
    struct hm_dns_generate_range range = {.step = 1};
    bool is_valid = parse_number(&word, &range.first) && *word++ == '-' &&
                    parse_number(&word, &range.last) && range.first <= range.last;
    if (is_valid && *word == '/') {
        word++;
        is_valid = parse_number(&word, &range.step) && range.step > 0;
    }
    *out = range;
    return is_valid && *word == '\0';
}

/* Parses "{OFFSET,WIDTH,BASE}", of which the last two may be missing. */
static bool parse_modifiers(const char **at, struct form *form)
{
    char text[40] = "";
    char end = 0;
    size_t length = strcspn(*at, "}") + 1;
    if (length >= sizeof text || (*at)[length - 1] != '}') {
        return false;
    }
    memcpy(text, *at, length);
    *at += length;
    form->width = 0;
    form->base = 'd';
    if (sscanf(text, "{%9lld%c", &form->offset, &end) == 2 && end == '}') {
        return true;
    }
    if (sscanf(text, "{%9lld,%3u%c", &form->offset, &form->width, &end) == 3 && end == '}') {
        return form->width <= WIDTH_MAX;
    }
    int field_count = sscanf(text, "{%9lld,%3u,%c", &form->offset, &form->width, &form->base);
    return field_count == 3 && form->width <= WIDTH_MAX && strchr("doxXnN", form->base);
}

/* Appends the nibbles of a number, lowest first, with dots. The width counts them and the dots. */
static void put_nibbles(uint32_t number, unsigned width, struct hm_buf *out)
{
    size_t start = out->size;
    do {
        hm_buf_printf(out, "%s%x", out->size > start ? "." : "", number & 15);
        number >>= 4;
    } while (number || out->size - start + 1 < width);
    hm_buf_append_text(out, out->size - start < width ? "." : "");
}

static void put_number(uint32_t number, const struct form *form, struct hm_buf *out)
{
    long long value = number + form->offset;
    int width = (int)form->width;
    switch (form->base) {
    case 'o':
        hm_buf_printf(out, "%0*o", width, (unsigned)value);
        break;
    case 'x':
    case 'X':
        hm_buf_printf(out, "%0*x", width, (unsigned)value);
        break;
    case 'n':
    case 'N':
        put_nibbles((uint32_t)value, form->width, out);
        break;
    default:
        hm_buf_printf(out, "%0*lld", width, value);
        break;
    }
}

/* Finds quotes that enclose the whole RDATA. Returns false if it is unquoted or only partly
 * quoted. */
static bool find_quotes(const char *record, const char **first, const char **last)
{
    *first = strstr(record, " \"");
    if (*first) {
        (*first)++;
    }
    *last = *first;
    for (const char *at = *first; at && *at && (at == *first || *at != '"');) {
        at += at[0] == '\\' && at[1] ? 2 : 1;
        *last = at;
    }
    return *first && (*last)[0] == '"' && (*last)[1] == '\0';
}

bool hm_dns_generate(const char *record, uint32_t number, struct hm_buf *out)
{
    const char *first, *last;
    struct form form = {.base = 'd'};
    bool quoted = find_quotes(record, &first, &last);
    bool is_owner = true;
    for (const char *at = record; *at;) {
        if (is_owner && *at == ' ') {
            form.offset = 0;
            is_owner = false;
        }
        if (at[0] == '\\' && at[1]) {
            bool is_quote = quoted && at > first && at[1] == '"';
            if (is_quote) {
                hm_put_u8(out, '"');
            } else {
                hm_buf_append(out, at, 2);
            }
            at += 2;
        } else if (quoted && (at == first || at == last)) {
            at++;
        } else if (at[0] == '$' && at[1] == '$') {
            hm_put_u8(out, '$');
            at += 2;
        } else if (*at == '$') {
            at++;
            form.width = 0;
            form.base = 'd';
            if (*at == '{' && !parse_modifiers(&at, &form)) {
                return false;
            }
            put_number(number, &form, out);
        } else {
            hm_put_u8(out, (uint8_t)*at++);
        }
    }
    hm_put_u8(out, 0);
    return true;
}
