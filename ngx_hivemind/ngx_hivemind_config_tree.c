#include "ngx_hivemind/ngx_hivemind_config_tree.h"

#include "core/base/memory.h"
#include "core/io/text_file.h"

#include <glob.h>

#define FILE_BYTES_MAX (64u << 20)
#define DEPTH_MAX      32 /* maximum nesting depth of blocks and included files together */

/* The read position in one file. */
struct parser {
    ngx_cycle_t *cycle;
    ngx_pool_t *pool;
    const char *wanted_block;
    const char *file;
    const char *at; /* the unparsed rest of the file, NUL-terminated */
    ngx_uint_t line;
    unsigned depth;
};

/* The end of a list of directives: where the next directive is linked. */
typedef struct ngx_hivemind_directive **list_end;

enum context { TOP_LEVEL, IN_WANTED_BLOCK, IN_OTHER_BLOCK };

static list_end parse_file(struct parser parser, const char *path, enum context context,
                           list_end end);

static void advance_parser(struct parser *parser)
{
    parser->line += *parser->at++ == '\n';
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

static char *copy_text(ngx_pool_t *pool, const char *text, size_t size)
{
    u_char *copy = ngx_pnalloc(pool, size + 1);
    if (copy) {
        *ngx_cpymem(copy, text, size) = '\0';
    }
    return (char *)copy;
}

/* Escape sequences are skipped but not decoded, because addresses and names contain none. */
static const char *read_word(struct parser *parser)
{
    const char quote[] = {*parser->at == '"' || *parser->at == '\'' ? *parser->at : '\0', '\0'};
    const char *terminators = *quote ? quote : " \t\r\n;{";
    const char *start = parser->at += strlen(quote);
    while (*parser->at && !strchr(terminators, *parser->at)) {
        bool is_escape = parser->at[0] == '\\' && parser->at[1];
        if (is_escape || (parser->at[0] == '$' && parser->at[1] == '{')) {
            advance_parser(parser);
        }
        advance_parser(parser);
    }
    const char *word = copy_text(parser->pool, start, (size_t)(parser->at - start));
    parser->at += *quote && *parser->at;
    return word;
}

/* Reads the words up to the next ';', '{' or '}'. Returns NULL if memory runs out. */
static struct ngx_hivemind_directive *read_directive(struct parser *parser)
{
    ngx_array_t words;
    struct ngx_hivemind_directive *directive = ngx_pcalloc(parser->pool, sizeof *directive);
    if (directive == NULL || ngx_array_init(&words, parser->pool, 3, sizeof(char *)) != NGX_OK) {
        return NULL;
    }
    skip_space_and_comments(parser);
    directive->file = parser->file;
    directive->line = parser->line;
    while (*parser->at && !strchr(";{}", *parser->at)) {
        const char **word = ngx_array_push(&words);
        if (word == NULL || (*word = read_word(parser)) == NULL) {
            return NULL;
        }
        skip_space_and_comments(parser);
    }
    directive->words = words.elts;
    directive->word_count = words.nelts;
    return directive;
}

static list_end include_files(const struct parser *parser, const char *pattern,
                              enum context context, list_end end)
{
    HM_LOCAL(hm_buf, path);
    const ngx_str_t *prefix = &parser->cycle->conf_prefix;
    hm_buf_printf(&path, "%.*s%s", *pattern == '/' ? 0 : (int)prefix->len,
                  (const char *)prefix->data, pattern);
    glob_t found;
    if (glob(hm_buf_text(&path), 0, NULL, &found) == 0) {
        HM_EACH(found.gl_pathv, found.gl_pathc, file) {
            end = parse_file(*parser, *file, context, end);
        }
    }
    globfree(&found);
    return end;
}

/* Parses up to the end of the current block or file. Only directives in the wanted block are
 * linked. */
static list_end parse_block(struct parser *parser, enum context context, list_end end)
{
    struct ngx_hivemind_directive *directive;
    while (parser->depth < DEPTH_MAX && (directive = read_directive(parser)) && *parser->at) {
        char terminator = *parser->at++;
        const char *name = directive->word_count ? directive->words[0] : "";
        if (terminator == '}') {
            break;
        }
        if (directive->word_count == 2 && strcmp(name, "include") == 0) {
            if (context != IN_OTHER_BLOCK) {
                end = include_files(parser, directive->words[1], context, end);
            }
            continue;
        }
        if (context == IN_WANTED_BLOCK && directive->word_count) {
            *end = directive;
            end = &directive->next;
        }
        if (terminator != '{') {
            continue;
        }
        parser->depth++;
        if (context == TOP_LEVEL && strcmp(name, parser->wanted_block) == 0) {
            end = parse_block(parser, IN_WANTED_BLOCK, end);
        } else {
            (void)parse_block(parser, context == IN_WANTED_BLOCK ? IN_WANTED_BLOCK : IN_OTHER_BLOCK,
                              &directive->children);
        }
        parser->depth--;
    }
    return end;
}

static list_end parse_file(struct parser parser, const char *path, enum context context,
                           list_end end)
{
    HM_LOCAL(hm_buf, text);
    parser.file = copy_text(parser.pool, path, strlen(path));
    if (parser.file == NULL || !hm_text_read_large(path, FILE_BYTES_MAX, &text)) {
        return end;
    }
    parser.at = hm_buf_text(&text);
    parser.line = 1;
    parser.depth++;
    return parse_block(&parser, context, end);
}

const struct ngx_hivemind_directive *ngx_hivemind_read_block(ngx_cycle_t *cycle, const char *name,
                                                             ngx_pool_t *pool)
{
    struct ngx_hivemind_directive *first = NULL;
    (void)parse_file((struct parser){.cycle = cycle, .pool = pool, .wanted_block = name},
                     (const char *)cycle->conf_file.data, TOP_LEVEL, &first);
    return first;
}
