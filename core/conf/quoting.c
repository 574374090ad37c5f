#include "core/conf/quoting.h"

#include <string.h>

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS  "0123456789"

/* Returns true if YAML 1.1 or 1.2 reads the word as null or a boolean, ignoring case. No other
 * special value starts with a letter. */
static bool is_yaml_word(const char *text)
{
    static const char *const words[] = {"null", "true", "false", "yes", "no",
                                        "on",   "off",  "y",     "n"};
    return HM_FIND(words, HM_COUNT(words), word, strcasecmp(text, *word) == 0) != NULL;
}

static bool is_plain(enum hm_conf_syntax syntax, const char *text)
{
    if (syntax == HM_CONF_NGINX) {
        return *text && text[strspn(text, LETTERS DIGITS "-_./:[]%")] == 0;
    }
    return *text && strchr(LETTERS, *text) && text[strspn(text, LETTERS DIGITS "-_.")] == 0 &&
           !is_yaml_word(text);
}

/* Appends the escape of the first character of `text` if YAML would refuse the character, or would
 * take it for a line break and drop the spaces around it. Returns the bytes consumed, or 0. */
static size_t put_yaml_escape(const char *text, struct hm_buf *out)
{
    static const struct {
        const char *character, *escape;
    } rows[] = {
        {"\u2028", "\\u2028"},
        {"\u2029", "\\u2029"},
        {"\ufffe", "\\ufffe"},
        {"\uffff", "\\uffff"},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        size_t size = strlen(row->character);
        if (strncmp(text, row->character, size) == 0) {
            hm_buf_append_text(out, row->escape);
            return size;
        }
    }
    return 0;
}

/* YAML and nginx share these escapes. */
void hm_conf_put_value(enum hm_conf_syntax syntax, const char *text, struct hm_buf *out)
{
    static const char special[] = "\"\\\n\r\t";
    static const char escapes[] = "\"\\nrt";
    if (is_plain(syntax, text)) {
        hm_buf_append_text(out, text);
        return;
    }
    hm_put_u8(out, '"');
    for (; *text; text++) {
        size_t consumed = syntax == HM_CONF_YAML ? put_yaml_escape(text, out) : 0;
        if (consumed > 0) {
            text += consumed - 1;
            continue;
        }
        const char *found = strchr(special, *text);
        if (found) {
            hm_put_u8(out, '\\');
        }
        hm_put_u8(out, (uint8_t)(found ? escapes[found - special] : *text));
    }
    hm_put_u8(out, '"');
}

void hm_conf_put_between(struct hm_buf *out, enum hm_conf_syntax syntax, const char *before,
                         const char *value, const char *after)
{
    hm_buf_append_text(out, before);
    hm_conf_put_value(syntax, value, out);
    hm_buf_append_text(out, after);
}
