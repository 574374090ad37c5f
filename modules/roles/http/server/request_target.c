#include "modules/roles/http/server/request_target.h"

#include "core/base/percent_encoding.h"
#include "core/base/utf8.h"

#include <string.h>

/* The kind of a target part. A remark is free text, such as the output of a command. */
enum part { PATH, QUERY, REMARK };

/* Decodes a part of the target. NULL: the text contains control characters, or is no UTF-8; in a
 * remark such bytes become question marks. */
static const char *percent_decode(const char *text, size_t size, enum part part,
                                  struct hm_arena *arena, struct hm_buf *why)
{
    char *out = hm_arena_alloc(arena, size + 1, 1);
    size_t count = 0;
    for (size_t i = 0; i < size; i++) {
        int decoded = hm_percent_decode(text + i, size - i);
        if (text[i] == '%' && decoded < 0) {
            hm_buf_append_text(why, "invalid percent-encoding in the URL: % must precede two "
                                    "hexadecimal digits; write %25 for a percent sign");
            return NULL;
        }
        if (decoded >= 0) {
            out[count++] = (char)decoded;
            i += 2;
        } else {
            out[count++] = part != PATH && text[i] == '+' ? ' ' : text[i];
        }
    }
    if (part == REMARK) {
        hm_utf8_make_plain(out, count);
    }
    if (memchr(out, '\0', count) || !hm_utf8_is_plain((struct hm_bytes){(uint8_t *)out, count})) {
        hm_buf_append_text(why, "the URL contains invalid UTF-8 or control characters");
        return NULL;
    }
    return out;
}

static bool is_listed(const char *const *names, const char *name)
{
    while (names && *names && strcmp(*names, name) != 0) {
        names++;
    }
    return names && *names;
}

static bool read_argument(const char *text, size_t size, const char *const *free_text_parameters,
                          struct hm_arena *arena, struct hm_http_target *out, struct hm_buf *why)
{
    const char *equals = memchr(text, '=', size);
    size_t name_size = equals ? (size_t)(equals - text) : size;
    if (out->argument_count == HM_HTTP_ARGUMENTS_MAX) {
        hm_buf_printf(why, "the URL has more than %u parameters", HM_HTTP_ARGUMENTS_MAX);
        return false;
    }
    struct hm_http_argument *argument = &out->arguments[out->argument_count++];
    argument->name = percent_decode(text, name_size, QUERY, arena, why);
    if (!argument->name) {
        return false;
    }
    enum part part = is_listed(free_text_parameters, argument->name) ? REMARK : QUERY;
    argument->value =
        equals ? percent_decode(equals + 1, size - name_size - 1, part, arena, why) : "";
    return argument->value != NULL;
}

bool hm_http_target_read(const char *target, const struct hm_http_target_syntax *syntax,
                         struct hm_arena *arena, struct hm_http_target *out, struct hm_buf *why)
{
    const char *at = target;
    *out = (struct hm_http_target){0};
    if (*at != '/') {
        hm_buf_append_text(why, "the URL path must begin with /");
        return false;
    }
    while (*at == '/') {
        bool is_last = ++at == syntax->last;
        bool may_be_empty = is_last && syntax->last_may_be_empty;
        size_t size = strcspn(at, is_last ? "?#" : "/?#");
        if (size == 0 && at[size] != '/' && !may_be_empty) {
            break;
        }
        if (out->segment_count == HM_HTTP_SEGMENTS_MAX) {
            hm_buf_printf(why, "the URL path has more than %u segments", HM_HTTP_SEGMENTS_MAX);
            return false;
        }
        if (!(out->segments[out->segment_count++] = percent_decode(at, size, PATH, arena, why))) {
            return false;
        }
        at += size;
    }
    if (*at == '?') {
        at++;
    }
    while (*at && *at != '#') {
        size_t size = strcspn(at, "&#");
        if (size && !read_argument(at, size, syntax->free_text_parameters, arena, out, why)) {
            return false;
        }
        at += size;
        if (*at == '&') {
            at++;
        }
    }
    return true;
}

char *hm_http_target_cut(char *target, const char *name)
{
    char *value = NULL;
    char *query = target + strcspn(target, "?");
    char *out = query;
    size_t name_size = strlen(name);
    for (char *at = query; *at;) {
        size_t size = 1 + strcspn(at + 1, "&"); /* with the ? or & before it */
        if (strncmp(at + 1, name, name_size) == 0 && at[1 + name_size] == '=') {
            HM_LOCAL(hm_arena, arena);
            HM_LOCAL(hm_buf, why);
            const char *text =
                percent_decode(at + 2 + name_size, size - name_size - 2, QUERY, &arena, &why);
            hm_free(value);
            value = text ? hm_copy_text(text) : NULL;
        } else {
            memmove(out, at, size);
            out += size;
        }
        at += size;
    }
    *out = '\0';
    if (out > query) {
        *query = '?'; /* the first parameter may have been cut */
    }
    return value;
}
