#include "core/conf/error_list.h"

#include "core/base/secrets.h"
#include "core/base/utf8.h"

#include <stdio.h>
#include <string.h>

#define QUOTED_BYTES_MAX (HM_CONF_QUOTED_BYTES - sizeof "'...'")

bool hm_conf_errors_full(const struct hm_conf_errors *errors)
{
    return errors->count == HM_CONF_ERRORS_MAX;
}

static char *copy_text(struct hm_arena *arena, const char *text)
{
    return hm_arena_text(arena, text, strlen(text));
}

bool hm_conf_is_starting(const struct hm_conf_errors *errors)
{
    return errors->starting;
}

void hm_conf_error(struct hm_conf_errors *errors, const struct hm_conf_origin *at,
                   const char *format, ...)
{
    if (hm_conf_errors_full(errors)) {
        errors->dropped++;
        return;
    }
    char text[1024];
    HM_LOCAL(hm_buf, safe);
    HM_FORMAT(text, format);
    hm_hide_secrets(&safe, text);
    const char *cause = hm_text_find_lookalike(hm_buf_view(&safe)); /* in a quoted value */
    if (cause) {
        hm_buf_printf(&safe, " (%s)", cause);
    }
    HM_APPEND(errors->items, errors->count) = (struct hm_conf_error){
        .at = {copy_text(&errors->arena, at->file ? at->file : "(default)"), at->document, at->line,
               at->column},
        .text = copy_text(&errors->arena, hm_buf_text(&safe)),
    };
}

void hm_conf_errors_set_remedy(struct hm_conf_errors *errors, struct hm_conf_remedy remedy)
{
    if (errors->dropped || remedy.kind == HM_CONF_REMEDY_NONE) {
        return;
    }
    HM_ASSERT(errors->count > 0);
    HM_LOCAL(hm_buf, subject);
    hm_hide_secrets(&subject, remedy.subject);
    hm_utf8_make_plain(subject.data, subject.size);
    remedy.subject = copy_text(&errors->arena, hm_buf_text(&subject));
    remedy.replacement = remedy.replacement ? copy_text(&errors->arena, remedy.replacement) : NULL;
    errors->items[errors->count - 1].remedy = remedy;
}

void hm_conf_errors_suggest_word(struct hm_conf_errors *errors, const char *word,
                                 const char *intended)
{
    if (intended) {
        hm_conf_errors_set_remedy(
            errors, (struct hm_conf_remedy){HM_CONF_REMEDY_REPLACE_WORD, word, intended});
    }
}

int hm_conf_origin_compare(const struct hm_conf_origin *a, const struct hm_conf_origin *b)
{
    if (a->document != b->document) {
        return a->document < b->document ? -1 : 1;
    }
    if (a->line != b->line) {
        return a->line < b->line ? -1 : 1;
    }
    return a->column < b->column ? -1 : a->column > b->column;
}

/* Errors at the same position keep the order in which they were found. */
static int compare_errors(const void *a, const void *b)
{
    const struct hm_conf_error *left = *(const struct hm_conf_error *const *)a;
    const struct hm_conf_error *right = *(const struct hm_conf_error *const *)b;
    int order = hm_conf_origin_compare(&left->at, &right->at);
    if (order != 0) {
        return order;
    }
    return left < right ? -1 : left > right;
}

void hm_conf_error_print(const struct hm_conf_error *error, struct hm_buf *out)
{
    hm_buf_append_text(out, error->at.file);
    if (error->at.line) {
        hm_buf_printf(out, ":%u:%u", error->at.line, error->at.column);
    }
    hm_buf_printf(out, ": %s", error->text);
}

void hm_conf_errors_print(const struct hm_conf_errors *errors, struct hm_buf *out)
{
    const struct hm_conf_error *sorted[HM_CONF_ERRORS_MAX];
    for (size_t i = 0; i < errors->count; i++) {
        sorted[i] = &errors->items[i];
    }
    HM_SORT(sorted, errors->count, compare_errors);
    for (size_t i = 0; i < errors->count; i++) {
        hm_conf_error_print(sorted[i], out);
        hm_put_u8(out, '\n');
    }
    if (errors->dropped > 0) {
        hm_buf_printf(out, "and %zu more errors\n", errors->dropped);
    }
}

void hm_conf_errors_fini(struct hm_conf_errors *errors)
{
    hm_free(errors->items);
    hm_arena_fini(&errors->arena);
    *errors = (struct hm_conf_errors){0};
}

const char *hm_conf_quote(const char *text, char out[HM_CONF_QUOTED_BYTES])
{
    HM_LOCAL(hm_buf, safe);
    hm_hide_secrets(&safe, text);
    char *at = hm_buf_text(&safe);
    size_t size = safe.size;
    size_t quoted_size = hm_min(size, QUOTED_BYTES_MAX);
    while (quoted_size < size && quoted_size > 0 && ((uint8_t)at[quoted_size] & 0xc0u) == 0x80u) {
        quoted_size--; /* do not split a character */
    }
    for (size_t i = 0; i < quoted_size; i++) {
        uint8_t byte = (uint8_t)at[i];
        /* U+0080 to U+009F, encoded as 0xc2 0x80 to 0xc2 0x9f, are control characters too. */
        bool second = i > 0 && (uint8_t)at[i - 1] == 0xc2u && byte < 0xa0u;
        if (byte < 0x20u || byte == 0x7fu || second) {
            at[i] = '?';
        }
    }
    snprintf(out, HM_CONF_QUOTED_BYTES, "'%.*s%s'", (int)quoted_size, at,
             quoted_size < size ? "..." : "");
    return out;
}
