#include "core/conf/yaml_events.h"

#include "core/base/utf8.h"

#include <string.h>

#define DEPTH_MAX          32u
#define HM_CONF_VALUES_MAX 262144u /* maximum number of scalars, maps and lists in a file */
#define SCALAR_BYTES_MAX   4096u

void hm_conf_events_init(struct hm_conf_events *events, struct hm_conf_origin start,
                         struct hm_bytes text, struct hm_conf_errors *errors)
{
    /* libyaml only accepts a mark if it may detect the encoding. It refuses the mark of UTF-16. */
    (void)hm_text_skip_mark(&text);
    *events = (struct hm_conf_events){.errors = errors, .start = start, .text = text};
    HM_ASSERT(yaml_parser_initialize(&events->yaml)); /* fails only if there is no memory */
    yaml_parser_set_encoding(&events->yaml, YAML_UTF8_ENCODING);
    yaml_parser_set_input_string(&events->yaml, text.size ? text.data : (const uint8_t *)"",
                                 text.size);
}

static void release_event(struct hm_conf_events *events)
{
    if (events->is_replayed) {
        events->event = (yaml_event_t){0};
        events->is_replayed = false;
    }
    yaml_event_delete(&events->event);
}

void hm_conf_events_fini(struct hm_conf_events *events)
{
    release_event(events);
    hm_yaml_anchors_fini(&events->anchors);
    yaml_parser_delete(&events->yaml);
}

void hm_conf_events_init_tokens(struct hm_conf_events *events, struct hm_conf_origin start,
                                const struct hm_conf_tokens *tokens, struct hm_conf_errors *errors)
{
    *events = (struct hm_conf_events){.errors = errors, .start = start, .tokens = tokens};
}

static struct hm_conf_origin origin_of_mark(const struct hm_conf_events *events, yaml_mark_t mark)
{
    struct hm_conf_origin origin = events->start;
    origin.line = (uint32_t)mark.line + 1;
    origin.column = (uint32_t)mark.column + 1;
    return origin;
}

struct hm_conf_origin hm_conf_events_origin(const struct hm_conf_events *events)
{
    return origin_of_mark(events, events->event.start_mark);
}

static void give_up(struct hm_conf_events *events, struct hm_conf_origin at, const char *text)
{
    hm_conf_error(events->errors, &at, "%s", text);
    events->has_ended = true;
}

/* Converts an offset to line and column. libyaml only gives the offset of bytes that it cannot
 * decode. */
static yaml_mark_t mark_at(struct hm_bytes text, size_t offset)
{
    yaml_mark_t mark = {0};
    for (size_t i = 0; i < offset && i < text.size; i++) {
        bool newline = text.data[i] == '\n';
        mark.line += newline;
        mark.column = newline ? 0 : mark.column + ((text.data[i] & 0xc0u) != 0x80u);
    }
    return mark;
}

/* Returns the cause of a syntax error if the line at `mark` has a character that only looks right.
 */
static const char *find_lookalike_at(struct hm_bytes text, yaml_mark_t mark)
{
    struct hm_bytes line;
    for (size_t number = 0; hm_text_line(&text, &line); number++) {
        if (number == mark.line) {
            return hm_text_find_lookalike(line);
        }
    }
    return nullptr;
}

const char *hm_conf_find_false_separator(struct hm_bytes line)
{
    size_t at = 0;
    while (at < line.size && (line.data[at] == ' ' || line.data[at] == '-')) {
        at++;
    }
    const size_t key_start = at;
    while (at < line.size && line.data[at] > ' ' && line.data[at] < 0x7f &&
           !strchr(":#\"'[{", line.data[at])) {
        at++;
    }
    const bool has_key = at > key_start;
    if (has_key && (at == line.size || line.data[at++] != ':')) {
        return nullptr;
    }
    if (at == line.size || line.data[at] < 0x80) {
        return nullptr;
    }
    size_t size;
    (void)hm_utf8_decode((struct hm_bytes){line.data + at, line.size - at}, &size);
    const char *cause = hm_text_find_lookalike((struct hm_bytes){line.data + at, size});
    if (!cause && has_key) {
        return "found a non-ASCII character after the colon: write a plain space there";
    }
    return cause;
}

/* A line with a false separator is plain text, so libyaml only fails at a later line. Returns the
 * cause and sets `number` if such a line precedes `mark`. */
static const char *find_earlier_cause(struct hm_bytes text, yaml_mark_t mark, size_t *number)
{
    struct hm_bytes line;
    for (*number = 1; *number <= mark.line + 1 && hm_text_line(&text, &line); ++*number) {
        const char *cause = hm_conf_find_false_separator(line);
        if (cause) {
            return cause;
        }
    }
    return nullptr;
}

/* Reports a syntax error with libyaml's message, and a hint about the usual cause. */
static void report_syntax_error(struct hm_conf_events *events)
{
    static const struct {
        const char *problem;
        const char *hint;
    } hints[] = {
        {"found character that cannot start any token",
         "indent with spaces, not tabs; quote values that begin with @, ` or %"},
        {"mapping values are not allowed in this context",
         "write one 'key: value' per line, with the same indentation; quote values that contain ': "
         "'"},
        {"did not find expected key", "check the indentation of this line and the lines above"},
        {"did not find expected ',' or ']'", "close the list with ]"},
        {"did not find expected ',' or '}'", "close the map with }"},
        {"did not find expected node content",
         "expected a value; IPv6 addresses must be quoted, as in \"::1\" or \"[::1]:9610\""},
        {"did not find expected alphabetic or numeric character",
         "quote values that begin with * or &, as in \"*.example.org\""},
        {"found unexpected end of stream", "a quote or bracket was not closed"},
        {"could not find expected ':'", "write 'key: value', with a space after the colon"},
        {"control characters are not allowed", "check that this is a text file"},
        {"block sequence entries are not allowed in this context",
         "begin the list on the line below its key"},
    };
    const yaml_parser_t *yaml = &events->yaml;
    const char *problem = yaml->problem ? yaml->problem : "cannot parse the file";
    yaml_mark_t mark = yaml->problem_mark;
    if (yaml->error == YAML_READER_ERROR) {
        mark = mark_at(events->text, yaml->problem_offset);
        if (strcmp(problem, "control characters are not allowed") != 0) {
            problem = "the text is not UTF-8";
        }
    }
    const char *hint = hm_text_skip_mark(&(struct hm_bytes){events->text.data, events->text.size});
    if (!hint) {
        hint = find_lookalike_at(events->text, mark);
    }
    if (!hint && yaml->context) {
        hint = find_lookalike_at(events->text, yaml->context_mark);
    }
    size_t cause_line = 0;
    const char *earlier_cause =
        hint ? nullptr : find_earlier_cause(events->text, mark, &cause_line);
    for (size_t i = 0; !hint && i < HM_COUNT(hints); i++) {
        if (strcmp(problem, hints[i].problem) == 0) {
            hint = hints[i].hint;
        }
    }
    HM_LOCAL(hm_buf, text);
    hm_buf_printf(&text, "invalid YAML: %s", problem);
    if (yaml->context && yaml->context_mark.line != mark.line) {
        hm_buf_printf(&text, " (%s that begins at line %zu)", yaml->context,
                      yaml->context_mark.line + 1);
    }
    if (earlier_cause) {
        hm_buf_printf(&text, ": in line %zu, %s", cause_line, earlier_cause);
    } else if (hint) {
        hm_buf_printf(&text, ": %s", hint);
    }
    give_up(events, origin_of_mark(events, mark), hm_buf_text(&text));
}

static void check_limits(struct hm_conf_events *events)
{
    const yaml_event_t *event = &events->event;
    bool start =
        event->type == YAML_MAPPING_START_EVENT || event->type == YAML_SEQUENCE_START_EVENT;
    bool end = event->type == YAML_MAPPING_END_EVENT || event->type == YAML_SEQUENCE_END_EVENT;
    if (start) {
        events->depth++;
    } else if (end) {
        events->depth--;
    }
    if (start || event->type == YAML_SCALAR_EVENT) {
        events->values++;
    }
    if (events->is_replayed && event->type == YAML_SCALAR_EVENT) {
        events->replayed_bytes += event->data.scalar.length;
    }
    if (events->replayed_bytes > HM_CONF_BYTES_MAX) {
        give_up(events, hm_conf_events_origin(events),
                "the aliases repeat more than 4 MiB of text");
    } else if (events->depth > DEPTH_MAX) {
        give_up(events, hm_conf_events_origin(events), "nested deeper than 32 levels");
    } else if (events->values > HM_CONF_VALUES_MAX) {
        give_up(events, hm_conf_events_origin(events), "more than 262144 values in one file");
    }
}

/* Refuses tags, because they change the type of a value, and aliases unless they are allowed.
 * Returns the event's anchor, or NULL. */
static const char *check_extras(struct hm_conf_events *events)
{
    const yaml_event_t *event = &events->event;
    const yaml_char_t *anchor = NULL, *tag = NULL;
    if (event->type == YAML_SCALAR_EVENT) {
        anchor = event->data.scalar.anchor;
        tag = event->data.scalar.tag;
    } else if (event->type == YAML_MAPPING_START_EVENT) {
        anchor = event->data.mapping_start.anchor;
        tag = event->data.mapping_start.tag;
    } else if (event->type == YAML_SEQUENCE_START_EVENT) {
        anchor = event->data.sequence_start.anchor;
        tag = event->data.sequence_start.tag;
    }
    struct hm_conf_origin at = hm_conf_events_origin(events);
    if (event->type == YAML_ALIAS_EVENT) {
        hm_conf_error(events->errors, &at,
                      "aliases (*name) are not supported: write the value explicitly");
    } else if (anchor && !events->allows_aliases) {
        hm_conf_error(events->errors, &at, "anchors (&name) are not supported: remove the anchor");
    } else if (tag) {
        hm_conf_error(events->errors, &at, "tags (!name) are not supported: remove the tag");
    }
    return (const char *)anchor;
}

/* Moves to the next event of the file or of an alias. Returns false after an error. */
static bool read_event(struct hm_conf_events *events)
{
    release_event(events);
    events->is_replayed = hm_yaml_anchors_replay(&events->anchors, &events->event);
    if (events->is_replayed) {
        return true;
    }
    if (!yaml_parser_parse(&events->yaml, &events->event)) {
        report_syntax_error(events);
        return false;
    }
    if (events->event.type != YAML_ALIAS_EVENT || !events->allows_aliases) {
        return true;
    }
    if (!hm_yaml_anchors_begin_replay(&events->anchors,
                                      (const char *)events->event.data.alias.anchor)) {
        give_up(events, hm_conf_events_origin(events),
                "the alias (*name) names no earlier, complete value of this file: add the anchor "
                "(&name) above, or quote a value that begins with *");
        return false;
    }
    return read_event(events);
}

/* Presents a token as an event, which borrows the token's text. A scalar counts as quoted, so that
 * no text has a special meaning; null is an empty plain scalar. */
static yaml_event_t convert_token(struct hm_conf_token token)
{
    static const yaml_event_type_t types[] = {
        [HM_CONF_TOKEN_MAP_START] = YAML_MAPPING_START_EVENT,
        [HM_CONF_TOKEN_MAP_END] = YAML_MAPPING_END_EVENT,
        [HM_CONF_TOKEN_LIST_START] = YAML_SEQUENCE_START_EVENT,
        [HM_CONF_TOKEN_LIST_END] = YAML_SEQUENCE_END_EVENT,
        [HM_CONF_TOKEN_SCALAR] = YAML_SCALAR_EVENT,
        [HM_CONF_TOKEN_NULL] = YAML_SCALAR_EVENT,
    };
    bool has_text = token.kind == HM_CONF_TOKEN_SCALAR;
    const char *text = has_text ? token.text : "";
    return (yaml_event_t){
        .type = types[token.kind],
        .data.scalar = {.value = (yaml_char_t *)text,
                        .length = strlen(text),
                        .style =
                            has_text ? YAML_DOUBLE_QUOTED_SCALAR_STYLE : YAML_PLAIN_SCALAR_STYLE},
        .start_mark = {.line = token.line - 1, .column = token.column - 1},
    };
}

void hm_conf_events_advance(struct hm_conf_events *events)
{
    if (events->has_ended) {
        return;
    }
    if (events->tokens) {
        events->event = convert_token(events->tokens->next(events->tokens->context));
        check_limits(events);
        return;
    }
    if (!read_event(events)) {
        return;
    }
    const char *anchor = check_extras(events);
    check_limits(events);
    if (events->allows_aliases && !events->has_ended &&
        !hm_yaml_anchors_record(&events->anchors, &events->event, anchor, events->depth)) {
        give_up(events, hm_conf_events_origin(events), "more than 1024 anchors in one file");
    }
}

bool hm_conf_events_at(const struct hm_conf_events *events, yaml_event_type_t type)
{
    return !events->has_ended && events->event.type == type;
}

void hm_conf_events_skip(struct hm_conf_events *events)
{
    unsigned depth = events->depth;
    if (!hm_conf_events_at(events, YAML_MAPPING_START_EVENT) &&
        !hm_conf_events_at(events, YAML_SEQUENCE_START_EVENT)) {
        return;
    }
    while (!events->has_ended && events->depth >= depth) {
        hm_conf_events_advance(events);
    }
}

const char *hm_conf_events_text(struct hm_conf_events *events)
{
    const char *text = (const char *)events->event.data.scalar.value;
    size_t size = events->event.data.scalar.length;
    struct hm_conf_origin at = hm_conf_events_origin(events);
    if (memchr(text, '\0', size)) {
        hm_conf_error(events->errors, &at, "a NUL character is not allowed: remove it");
        return NULL;
    }
    if (size > SCALAR_BYTES_MAX) {
        hm_conf_error(events->errors, &at, "the value is longer than 4096 bytes: shorten it");
        return NULL;
    }
    return text;
}

/* True at an empty plain value, as in "key:" with nothing after it. */
bool hm_conf_events_at_null(const struct hm_conf_events *events)
{
    if (!hm_conf_events_at(events, YAML_SCALAR_EVENT) ||
        events->event.data.scalar.style != YAML_PLAIN_SCALAR_STYLE) {
        return false;
    }
    const char *text = (const char *)events->event.data.scalar.value;
    return *text == '\0' || strcmp(text, "~") == 0 || strcmp(text, "null") == 0;
}

const char *hm_conf_events_kind_text(const struct hm_conf_events *events)
{
    switch (events->event.type) {
    case YAML_MAPPING_START_EVENT:
        return "a map";
    case YAML_SEQUENCE_START_EVENT:
        return "a list";
    default:
        return "a single value";
    }
}
