#include "core/plugin_host/command_line/markdown.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

/* Markdown indents code blocks, and the content of list items, by this many spaces. */
#define INDENT 4u

struct renderer {
    size_t width;
    bool bold;
    bool in_fence;       /* between two lines of three backquotes */
    size_t list_indent;  /* indentation of the current list item's content; 0 outside lists */
    struct hm_buf words; /* the paragraph that has not been printed yet, still as Markdown */
    size_t first_indent; /* indentation of the paragraph's first line */
    size_t next_indent;  /* indentation of the paragraph's other lines */
};

/* ---- lines ---- */

static bool begins_with(struct hm_bytes line, const char *text)
{
    return hm_bytes_has_prefix(line, hm_bytes_of_text(text));
}

static struct hm_bytes skip_bytes(struct hm_bytes line, size_t count)
{
    return (struct hm_bytes){line.data + count, line.size - count};
}

static size_t count_leading(struct hm_bytes line, char character)
{
    size_t count = 0;
    while (count < line.size && line.data[count] == character) {
        count++;
    }
    return count;
}

static bool is_fence(struct hm_bytes line)
{
    return begins_with(skip_bytes(line, count_leading(line, ' ')), "```");
}

/* Returns 2 for "## Ports", and 0 for a line that is not a heading. */
static size_t get_heading_level(struct hm_bytes line)
{
    size_t level = count_leading(line, '#');
    return begins_with(skip_bytes(line, level), " ") ? level : 0;
}

/* Returns the size of the list marker, "- " or "12. ", that begins `line`, or 0. */
static size_t measure_list_marker(struct hm_bytes line)
{
    size_t digits = 0;
    while (digits < line.size && isdigit(line.data[digits])) {
        digits++;
    }
    return begins_with(skip_bytes(line, digits), digits ? ". " : "- ") ? digits + 2 : 0;
}

/* ---- sections ---- */

/* Advances `*rest` past the next heading outside code blocks, and returns its level or 0. */
static size_t read_heading(struct hm_bytes *rest, struct hm_bytes *line)
{
    bool in_fence = false;
    while (hm_text_line(rest, line)) {
        in_fence ^= is_fence(*line);
        if (!in_fence && get_heading_level(*line)) {
            return get_heading_level(*line);
        }
    }
    return 0;
}

bool hm_markdown_next_section(struct hm_bytes *rest, struct hm_markdown_section *section)
{
    const struct hm_bytes text = *rest;
    struct hm_bytes heading;
    size_t level = read_heading(rest, &heading);
    if (level == 0) {
        return false;
    }
    struct hm_bytes following = *rest;
    struct hm_bytes next;
    size_t next_level;
    do {
        next_level = read_heading(&following, &next);
    } while (next_level > level);
    const uint8_t *end = next_level ? next.data : text.data + text.size;
    *section = (struct hm_markdown_section){
        .level = level,
        .title = skip_bytes(heading, level + 1),
        .text = {heading.data, (size_t)(end - heading.data)},
    };
    return true;
}

/* ---- rendering ---- */

/* Returns the offset of the "]" if `text` begins with a link, "[label](target)", and otherwise 0.
 * `*size` receives the size of the whole link. */
static size_t measure_link(struct hm_bytes text, size_t *size)
{
    size_t offset = 0;
    bool in_code = false;
    while (begins_with(text, "[") && offset < text.size && (in_code || text.data[offset] != ']')) {
        in_code ^= text.data[offset++] == '`';
    }
    const uint8_t *end = offset && begins_with(skip_bytes(text, offset), "](")
                             ? memchr(text.data + offset, ')', text.size - offset)
                             : NULL;
    *size = end ? (size_t)(end - text.data) + 1 : 0;
    return end ? offset : 0;
}

/* Appends `text` without backquotes, bold markers, escapes and link targets. */
static void put_plain(struct hm_buf *out, struct hm_bytes text)
{
    bool in_code = false;
    while (text.size) {
        size_t link_size;
        size_t label_end = measure_link(text, &link_size);
        size_t used = 1;
        if (text.data[0] == '`') {
            in_code = !in_code;
        } else if (!in_code && label_end) {
            put_plain(out, (struct hm_bytes){text.data + 1, label_end - 1});
            used = link_size;
        } else if (!in_code && begins_with(text, "**")) {
            used = 2;
        } else if (!in_code && text.size > 1 && text.data[0] == '\\' && ispunct(text.data[1])) {
            hm_put_u8(out, text.data[1]);
            used = 2;
        } else {
            hm_put_u8(out, text.data[0]);
        }
        text = skip_bytes(text, used);
    }
}

/* Prints the pending paragraph with line wrapping. */
static void flush_paragraph(struct renderer *renderer)
{
    HM_LOCAL(hm_buf, plain);
    put_plain(&plain, hm_buf_view(&renderer->words));
    hm_buf_clear(&renderer->words);
    size_t column = 0;
    for (struct hm_bytes rest = hm_buf_view(&plain); rest.size;) {
        const uint8_t *space = memchr(rest.data, ' ', rest.size);
        struct hm_bytes word = {rest.data, space ? (size_t)(space - rest.data) : rest.size};
        if (column == 0) {
            printf("%*s", (int)renderer->first_indent, "");
            column = renderer->first_indent;
        } else if (column + 1 + word.size > renderer->width) {
            printf("\n%*s", (int)renderer->next_indent, "");
            column = renderer->next_indent;
        } else {
            putchar(' ');
            column++;
        }
        fwrite(word.data, 1, word.size, stdout);
        column += word.size;
        rest = skip_bytes(rest, word.size);
        rest = skip_bytes(rest, count_leading(rest, ' '));
    }
    if (column) {
        putchar('\n');
    }
}

static void continue_paragraph(struct renderer *renderer, struct hm_bytes text)
{
    hm_buf_append(&renderer->words, text.data, text.size);
    hm_put_u8(&renderer->words, ' ');
}

static void begin_paragraph(struct renderer *renderer, struct hm_bytes text, size_t indent,
                            size_t hanging_indent)
{
    flush_paragraph(renderer);
    renderer->first_indent = indent;
    renderer->next_indent = indent + hanging_indent;
    continue_paragraph(renderer, text);
}

/* Prints "| 53 | DNS |" as "53 | DNS", and omits the rule below the column headings. */
static void print_row(struct renderer *renderer, struct hm_bytes row, size_t indent)
{
    while (row.size && (row.data[row.size - 1] == '|' || row.data[row.size - 1] == ' ')) {
        row.size--;
    }
    if (row.size > 2 && !begins_with(row, "|-")) {
        begin_paragraph(renderer, skip_bytes(row, 2), indent, INDENT);
        flush_paragraph(renderer);
    }
}

static void print_heading(struct renderer *renderer, struct hm_bytes title)
{
    begin_paragraph(renderer, title, 0, 0);
    fputs(renderer->bold ? "\033[1m" : "", stdout);
    flush_paragraph(renderer);
    fputs(renderer->bold ? "\033[0m" : "", stdout);
}

static void render_line(struct renderer *renderer, struct hm_bytes line)
{
    size_t indent = count_leading(line, ' ');
    struct hm_bytes text = skip_bytes(line, indent);
    size_t marker_size = measure_list_marker(text);
    bool in_paragraph = renderer->words.size > 0;
    bool is_indented_code = !in_paragraph && indent >= renderer->list_indent + INDENT;
    if (!renderer->in_fence && !in_paragraph && text.size && indent < renderer->list_indent) {
        renderer->list_indent = indent - indent % INDENT;
    }
    if (is_fence(line)) {
        flush_paragraph(renderer);
        renderer->in_fence = !renderer->in_fence;
    } else if (text.size == 0) {
        flush_paragraph(renderer);
        putchar('\n');
    } else if (renderer->in_fence || is_indented_code) {
        printf("%*s%.*s\n", renderer->in_fence ? (int)INDENT : 0, "", HM_TEXT(line));
    } else if (get_heading_level(line)) {
        print_heading(renderer, skip_bytes(line, get_heading_level(line) + 1));
    } else if (begins_with(text, "|")) {
        print_row(renderer, text, indent);
    } else if (marker_size && (!in_paragraph || renderer->list_indent)) {
        begin_paragraph(renderer, text, indent, marker_size);
        renderer->list_indent = indent + INDENT;
    } else if (in_paragraph) {
        continue_paragraph(renderer, text);
    } else if (!begins_with(text, "<!--") && !begins_with(text, "![")) {
        begin_paragraph(renderer, text, indent, 0);
    }
}

void hm_markdown_print(struct hm_bytes text, size_t width, bool bold)
{
    struct renderer renderer = {.width = width, .bold = bold};
    struct hm_bytes line;
    while (hm_text_line(&text, &line)) {
        render_line(&renderer, line);
    }
    flush_paragraph(&renderer);
    hm_buf_fini(&renderer.words);
}
