#include "ngx_hivemind/config_reader/config_tree.h"

#include "core/io/os/text_file.h"

#include <fnmatch.h>
#include <glob.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define FILE_BYTES_MAX (64u << 20)
#define DEPTH_MAX      32 /* maximum nesting depth of blocks and included files together */

/* The end of a list of directives: where the next directive is linked. */
typedef struct hm_nginx_directive **list_end;

/* The state that all files of a configuration share. */
struct reader {
    struct hm_arena *arena;
    struct hm_bytes directory; /* base of relative patterns, with a final slash */
    list_end includes_end;
};

/* The read position in one file. */
struct parser {
    struct reader *reader;
    const struct parser *includer; /* NULL for the main file */
    const char *file;
    const char *at; /* the unparsed rest of the file, NUL-terminated */
    unsigned line;
    unsigned depth;
};

static list_end parse_file(const struct parser *includer, const char *path,
                           const struct hm_nginx_directive *parent, list_end end);

static void advance_parser(struct parser *parser)
{
    if (*parser->at == '\n') {
        parser->line++;
    }
    parser->at++;
}

static void skip_space_and_comments(struct parser *parser)
{
    while (*parser->at && strchr(" \t\r\n#", *parser->at)) {
        if (*parser->at == '#') {
            parser->at += strcspn(parser->at, "\n");
        } else {
            advance_parser(parser);
        }
    }
}

/* Escape sequences are skipped but not decoded, because addresses and names contain none. */
static const char *read_word(struct parser *parser)
{
    const char quote[] = {*parser->at == '"' || *parser->at == '\'' ? *parser->at : '\0', '\0'};
    const char *terminators = *quote ? quote : " \t\r\n;{";
    parser->at += strlen(quote);
    const char *start = parser->at;
    while (*parser->at && !strchr(terminators, *parser->at)) {
        bool is_escape = parser->at[0] == '\\' && parser->at[1];
        if (is_escape || (parser->at[0] == '$' && parser->at[1] == '{')) {
            advance_parser(parser);
        }
        advance_parser(parser);
    }
    const char *word = hm_arena_text(parser->reader->arena, start, (size_t)(parser->at - start));
    if (*quote && *parser->at) {
        parser->at++;
    }
    return word;
}

/* Reads the words up to the next ';', '{' or '}'. */
static struct hm_nginx_directive *read_directive(struct parser *parser)
{
    struct hm_arena *arena = parser->reader->arena;
    struct hm_nginx_directive *directive = hm_arena_alloc(arena, 1, sizeof *directive);
    const char **words = NULL;
    skip_space_and_comments(parser);
    directive->file = parser->file;
    directive->line = parser->line;
    while (*parser->at && !strchr(";{}", *parser->at)) {
        const char *word = read_word(parser);
        HM_APPEND(words, directive->word_count) = word;
        skip_space_and_comments(parser);
    }
    if (words) {
        directive->words = hm_arena_alloc(arena, directive->word_count, sizeof *words);
        memcpy(directive->words, words, directive->word_count * sizeof *words);
        hm_free(words);
    }
    return directive;
}

static list_end include_files(const struct parser *parser, struct hm_nginx_directive *include,
                              list_end end)
{
    struct reader *reader = parser->reader;
    if (*include->words[1] != '/') {
        HM_LOCAL(hm_buf, pattern);
        hm_buf_printf(&pattern, "%.*s%s", HM_TEXT(reader->directory), include->words[1]);
        include->words[1] = hm_arena_text(reader->arena, hm_buf_text(&pattern), pattern.size);
    }
    *reader->includes_end = include;
    reader->includes_end = &include->next;
    HM_AUTO(globfree) glob_t found = {0};
    if (glob(include->words[1], 0, NULL, &found) == 0) {
        HM_EACH(found.gl_pathv, found.gl_pathc, file) {
            end = parse_file(parser, *file, include->parent, end);
        }
    }
    return end;
}

/* Parses up to the end of the current block or file. */
static list_end parse_block(struct parser *parser, const struct hm_nginx_directive *parent,
                            list_end end)
{
    while (parser->depth < DEPTH_MAX) {
        struct hm_nginx_directive *directive = read_directive(parser);
        char terminator = *parser->at;
        if (terminator != '\0') {
            parser->at++;
        }
        if (terminator == '\0' || terminator == '}') {
            break;
        }
        directive->parent = parent;
        if (directive->word_count == 2 && strcmp(directive->words[0], "include") == 0) {
            end = include_files(parser, directive, end);
        } else if (directive->word_count) {
            *end = directive;
            end = &directive->next;
        }
        if (terminator == '{') {
            parser->depth++;
            (void)parse_block(parser, directive->word_count ? directive : parent,
                              &directive->children);
            parser->depth--;
        }
    }
    return end;
}

static bool is_being_parsed(const struct parser *parser, const char *path)
{
    while (parser && !(parser->file && strcmp(parser->file, path) == 0)) {
        parser = parser->includer;
    }
    return parser != NULL;
}

static list_end parse_file(const struct parser *includer, const char *path,
                           const struct hm_nginx_directive *parent, list_end end)
{
    HM_LOCAL(hm_buf, text);
    if (is_being_parsed(includer, path) || !hm_text_read_large(path, FILE_BYTES_MAX, &text)) {
        return end;
    }
    struct parser parser = {.reader = includer->reader,
                            .includer = includer,
                            .file = hm_arena_text(includer->reader->arena, path, strlen(path)),
                            .at = hm_buf_text(&text),
                            .line = 1,
                            .depth = includer->depth + 1};
    return parse_block(&parser, parent, end);
}

void hm_nginx_config_read(const char *path, struct hm_nginx_config *out)
{
    const char *slash = strrchr(path, '/');
    struct reader reader = {
        .arena = &out->arena,
        .directory = {(const uint8_t *)path, slash ? (size_t)(slash + 1 - path) : 0},
        .includes_end = &out->includes};
    (void)parse_file(&(struct parser){.reader = &reader}, path, NULL, &out->first);
}

void hm_nginx_config_fini(struct hm_nginx_config *config)
{
    hm_arena_fini(&config->arena);
    *config = (struct hm_nginx_config){0};
}

/* ---- searching ---- */

const struct hm_nginx_directive *hm_nginx_find_directive(const struct hm_nginx_directive *first,
                                                         const char *name)
{
    EACH_DIRECTIVE(first, directive) {
        if (strcmp(directive->words[0], name) == 0) {
            return directive;
        }
    }
    return NULL;
}

const struct hm_nginx_directive *hm_nginx_find_block(const struct hm_nginx_config *config,
                                                     const char *name)
{
    const struct hm_nginx_directive *block = hm_nginx_find_directive(config->first, name);
    return block ? block->children : NULL;
}

/* Appends an absolute path or pattern. If its directory exists, resolves the links in the name of
 * the directory. */
static const char *resolve_directory(const char *path, struct hm_buf *out)
{
    char resolved[PATH_MAX];
    const char *name = strrchr(path, '/');
    HM_LOCAL(hm_buf, directory);
    hm_buf_append(&directory, path, name ? (size_t)(name - path) : 0);
    if (name && realpath(hm_buf_text(&directory), resolved)) {
        hm_buf_printf(out, "%s%s", resolved, name);
    } else {
        hm_buf_append_text(out, path);
    }
    return hm_buf_text(out);
}

const struct hm_nginx_directive *hm_nginx_find_include(const struct hm_nginx_config *config,
                                                       const char *path)
{
    HM_LOCAL(hm_buf, buffer);
    const char *resolved = resolve_directory(path, &buffer);
    EACH_DIRECTIVE(config->includes, include) {
        HM_LOCAL(hm_buf, pattern);
        if (fnmatch(include->words[1], path, FNM_PATHNAME) == 0 ||
            fnmatch(resolve_directory(include->words[1], &pattern), resolved, FNM_PATHNAME) == 0) {
            return include;
        }
    }
    return NULL;
}
