#include "core/base/words.h"

#include "core/base/utf8.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define TEXT_BYTES 4096 /* maximum size of one formatted argument */

bool hm_text_line(struct hm_bytes *rest, struct hm_bytes *line)
{
    if (rest->size == 0) {
        return false;
    }
    const uint8_t *end = memchr(rest->data, '\n', rest->size);
    size_t size = end ? (size_t)(end - rest->data) : rest->size;
    size_t taken = size + (end != NULL);
    *line = (struct hm_bytes){rest->data, size};
    *rest = (struct hm_bytes){rest->data + taken, rest->size - taken};
    return true;
}

static bool is_blank(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r';
}

struct hm_bytes hm_text_word(struct hm_bytes *line)
{
    size_t start = 0;
    while (start < line->size && is_blank(line->data[start])) {
        start++;
    }
    size_t end = start;
    while (end < line->size && !is_blank(line->data[end])) {
        end++;
    }
    struct hm_bytes word = {line->data + start, end - start};
    *line = (struct hm_bytes){line->data + end, line->size - end};
    return word;
}

bool hm_text_name(struct hm_bytes *line, struct hm_name *out)
{
    struct hm_bytes word = hm_text_word(line);
    return word.size && hm_name_set(out, (const char *)word.data, word.size);
}

bool hm_text_is(struct hm_bytes text, const char *what)
{
    return hm_bytes_equal(text, hm_bytes_of_text(what));
}

bool hm_text_is_within(struct hm_bytes domain, struct hm_bytes zone)
{
    size_t before = domain.size - zone.size;
    return zone.size && domain.size >= zone.size &&
           memcmp(domain.data + before, zone.data, zone.size) == 0 &&
           (before == 0 || domain.data[before - 1] == '.');
}

bool hm_text_copy(struct hm_bytes text, char *out, size_t size)
{
    bool fits = text.size < size;
    size_t taken = fits ? text.size : 0;
    if (taken > 0) {
        memcpy(out, text.data, taken);
    }
    out[taken] = 0;
    return fits;
}

/* Appends text, escaped for use between single quotes in a shell. */
static void put_quoted(struct hm_buf *out, const char *text)
{
    for (; *text; text++) {
        hm_buf_printf(out, *text == '\'' ? "'\\''" : "%c", *text);
    }
}

bool hm_text_is_word(const char *text)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                "-_./:=,@%+";
    return *text && !text[strspn(text, plain)];
}

void hm_text_put_word(struct hm_buf *out, const char *word)
{
    const char *quote = hm_text_is_word(word) ? "" : "'";
    hm_buf_append_text(out, quote);
    put_quoted(out, word);
    hm_buf_append_text(out, quote);
}

/* Formats the printf conversion that starts at `at` and consumes its arguments. Returns a
 * pointer to the conversion's last character. */
static const char *format_conversion(char text[TEXT_BYTES], const char *at, va_list *arguments)
{
    char conversion[16];
    va_list copy;
    const char *last = at + 1 + strcspn(at + 1, "%mscdiouxXaefgAEFGp");
    HM_ASSERT(*last && last - at < (int)sizeof conversion - 1);
    snprintf(conversion, sizeof conversion, "%.*s", (int)(last + 1 - at), at);
    va_copy(copy, *arguments);
    vsnprintf(text, TEXT_BYTES, conversion, copy);
    va_end(copy);
    for (const char *star = conversion; (star = strchr(star, '*')); star++) {
        (void)va_arg(*arguments, int);
    }
    if (strchr("aefgAEFG", *last)) {
        (void)va_arg(*arguments, double);
    } else if (strstr(conversion, "ll") || strchr(conversion, 'j')) {
        (void)va_arg(*arguments, long long);
    } else if (strpbrk(conversion, "splzt")) {
        (void)va_arg(*arguments, size_t); /* size_t has the same width as a pointer and a long */
    } else if (!strchr("%m", *last)) {
        (void)va_arg(*arguments, int);
    }
    return last;
}

static void put_formatted(struct hm_buf *out, const char *format, va_list original_arguments,
                          bool is_command)
{
    size_t before = out->size;
    bool is_quoted = false;
    char text[TEXT_BYTES];
    va_list arguments;
    va_copy(arguments, original_arguments);
    for (const char *at = format; *at; at++) {
        bool is_comment = at >= format + 2 && strncmp(at - 2, "# ", 2) == 0;
        is_quoted ^= is_command && *at == '\'';
        is_command |= strncmp(at, "; ", 2) == 0;
        if (*at != '%') {
            hm_put_u8(out, (uint8_t)*at);
        } else if (*(at = format_conversion(text, at, &arguments)) != 's' ||
                   (is_command && is_comment)) {
            hm_buf_append_text(out, text);
        } else if (!is_command) {
            for (const char *character = text; *character; character++) {
                hm_put_u8(out, *character == ';' ? ',' : (uint8_t)*character);
            }
        } else if (is_quoted) {
            put_quoted(out, text);
        } else {
            hm_text_put_word(out, text);
        }
    }
    va_end(arguments);
    hm_utf8_make_plain(out->data + before, out->size - before);
}

void hm_text_put_command(struct hm_buf *out, const char *format, va_list arguments)
{
    put_formatted(out, format, arguments, true);
}

void hm_text_put_finding(struct hm_buf *out, const char *format, va_list arguments)
{
    put_formatted(out, format, arguments, false);
}

struct hm_bytes hm_text_before_commands(struct hm_bytes text)
{
    for (size_t i = 0, clause = 0; i < text.size; i++) {
        struct hm_bytes rest = {text.data + i, text.size - i};
        bool is_plain = isalnum(*rest.data) || memchr(" .,:;-_()[]", *rest.data, 11) ||
                        hm_bytes_has_prefix(rest, hm_bytes_of_text("'s "));
        if (i && *rest.data == ' ' && strchr(":;", text.data[i - 1])) {
            clause = i - 1;
        }
        if (!is_plain || hm_bytes_has_prefix(rest, hm_bytes_of_text("hivemind "))) {
            text.size = clause;
        }
    }
    return text;
}
