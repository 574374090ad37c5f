#include "ngx_hivemind/config_reader/htaccess.h"

#include "core/base/search.h"

#include <string.h>
#include <strings.h>

/* The beginning of a line. Absent words are empty. */
struct directive {
    struct hm_bytes name, first, second;
};

/* Drops quotes, the `>` of a section, and the CR of a line. */
static struct hm_bytes read_word(struct hm_bytes *line)
{
    struct hm_bytes word = hm_text_word(line);
    while (word.size && strchr("\"'>\r", word.data[word.size - 1])) {
        word.size--;
    }
    if (word.size && (word.data[0] == '"' || word.data[0] == '\'')) {
        word = (struct hm_bytes){word.data + 1, word.size - 1};
    }
    return word;
}

static bool is_word(struct hm_bytes word, const char *expected)
{
    return word.size == strlen(expected) &&
           strncasecmp((const char *)word.data, expected, word.size) == 0;
}

static bool matches_every_name(struct hm_bytes expression)
{
    static const char *const spellings[] = {".", ".*", ".+", "^", "^.*", "^.*$", "(.*)", "^(.*)$"};
    return HM_FIND(spellings, HM_COUNT(spellings), one, hm_text_is(expression, *one));
}

/* Returns true if the directives in the section apply to every request. */
static bool is_general_section(const struct directive *section)
{
    static const char *const names[] = {"<IfModule", "<IfVersion", "<RequireAll", "<RequireAny"};
    if (is_word(section->name, "<Files")) {
        return hm_text_is(section->first, "*") ||
               (hm_text_is(section->first, "~") && matches_every_name(section->second));
    }
    if (is_word(section->name, "<FilesMatch")) {
        return matches_every_name(section->first);
    }
    return HM_FIND(names, HM_COUNT(names), name, is_word(section->name, *name));
}

static bool is_denial(const struct directive *line)
{
    if (is_word(line->name, "Require")) {
        return is_word(line->first, "all") && is_word(line->second, "denied");
    }
    return is_word(line->name, "Deny") && is_word(line->first, "from") &&
           is_word(line->second, "all");
}

static bool is_grant(const struct directive *line)
{
    if (is_word(line->name, "Require")) {
        return !is_denial(line) && !is_word(line->first, "not");
    }
    return is_word(line->name, "Allow") && !is_word(line->second, "none");
}

bool hm_htaccess_denies_everyone(struct hm_bytes text)
{
    bool has_denial = false;
    size_t narrow_depth = 0; /* counts from the outermost open section that is not general */
    struct hm_bytes rest;
    (void)hm_text_skip_mark(&text);
    while (hm_text_line(&text, &rest)) {
        struct directive line;
        line.name = read_word(&rest);
        line.first = read_word(&rest);
        line.second = read_word(&rest);
        if (hm_bytes_has_prefix(line.name, hm_bytes_of_text("</"))) {
            if (narrow_depth > 0) {
                narrow_depth--;
            }
        } else if (hm_bytes_has_prefix(line.name, hm_bytes_of_text("<"))) {
            if (narrow_depth > 0 || !is_general_section(&line)) {
                narrow_depth++;
            }
        } else if (is_grant(&line)) {
            return false;
        } else if (narrow_depth == 0 && is_denial(&line)) {
            has_denial = true;
        }
    }
    return has_denial;
}
