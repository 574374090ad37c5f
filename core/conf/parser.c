#include "core/conf/parser.h"

#include "core/conf/internal.h"
#include "core/conf/value.h"
#include "core/conf/yaml_events.h"

#include <string.h>

#define TABLE_ENTRIES_MAX 1024u

/* State of reading one file into the tree. */
struct reader {
    struct hm_conf *conf;
    struct hm_conf_errors *errors;
    struct hm_conf_events events;
};

static void read_value(struct reader *reader, struct hm_conf_node *node);

/* ---- the tree ---- */

struct hm_conf_node *hm_conf_node_new(struct hm_conf *conf, struct hm_conf_node *parent,
                                      const struct hm_conf_key *key, enum hm_conf_shape shape,
                                      const char *name)
{
    struct hm_conf_node *node = hm_arena_alloc(&conf->arena, 1, sizeof *node);
    node->key = key;
    node->schema = shape == HM_CONF_ONE && key && key->type == HM_CONF_MAP ? key->child : NULL;
    node->shape = shape;
    node->name = name;
    if (parent) {
        *(parent->last ? &parent->last->next : &parent->first) = node;
        parent->last = node;
        parent->count++;
    }
    return node;
}

/* Returns the cause if a wrong character has turned a map or a list into the current scalar. */
static const char *find_false_separator(const struct hm_conf_events *events)
{
    const yaml_event_t *event = &events->event;
    if (!hm_conf_events_at(events, YAML_SCALAR_EVENT) ||
        event->data.scalar.style != YAML_PLAIN_SCALAR_STYLE) {
        return nullptr;
    }
    return hm_conf_find_false_separator(
        (struct hm_bytes){event->data.scalar.value, event->data.scalar.length});
}

/* Reports a value of the wrong form, such as a list for a single value. */
static void refuse_form(struct reader *reader, struct hm_conf_node *node)
{
    const struct hm_conf_key *key = node->key;
    struct hm_conf_origin at = hm_conf_events_origin(&reader->events);
    node->broken = true;
    if (hm_conf_events_at(&reader->events, YAML_ALIAS_EVENT)) {
        return; /* the error has been reported already */
    }
    const char *name = key ? key->name : "the file";
    const char *wanted = hm_conf_type_terms(key ? key->type : HM_CONF_MAP)->article;
    HM_LOCAL(hm_buf, entries); /* the form alone does not say what a table's entries are */
    if (key && key->shape == HM_CONF_TABLE && key->help) {
        hm_buf_printf(&entries, " (%s)", key->help);
    }
    const char *hint = hm_buf_text(&entries);
    const char *cause = find_false_separator(&reader->events);
    if (!reader->conf->is_yaml) {
        if (node->shape == HM_CONF_LIST) {
            wanted = "a list";
        } else if (node->shape != HM_CONF_ONE) {
            wanted = "a map";
        }
        hm_conf_error(reader->errors, &at, "%s must be %s, not %s", name, wanted,
                      hm_conf_events_at_null(&reader->events)
                          ? "null"
                          : hm_conf_events_kind_text(&reader->events));
    } else if (cause) {
        hm_conf_error(reader->errors, &at, "%s: %s", name, cause);
    } else if (node->shape == HM_CONF_LIST) {
        hm_conf_error(reader->errors, &at, "%s must be a list, not %s: write %s", name,
                      hm_conf_events_kind_text(&reader->events),
                      key->type == HM_CONF_MAP ? "- before each entry" : "[one, two]");
    } else if (node->shape != HM_CONF_ONE || !key || key->type == HM_CONF_MAP) {
        hm_conf_error(reader->errors, &at, "%s must be a map, not %s: write 'name: value' lines%s",
                      name, hm_conf_events_kind_text(&reader->events), hint);
    } else if (hm_conf_events_at_null(&reader->events)) {
        hm_conf_error(reader->errors, &at, "%s has no value: specify %s, or remove the line%s",
                      name, wanted, hint);
    } else {
        const char *example = hm_conf_type_terms(key->type)->example;
        hm_conf_error(reader->errors, &at, "%s must be %s, not %s%s%s%s", name, wanted,
                      hm_conf_events_kind_text(&reader->events), example ? ": " : "",
                      example ? example : "", hint);
    }
    hm_conf_events_skip(&reader->events);
}

/* A YAML file must not have leading zeros in a number, because YAML 1.1 reads 010 as 8. Elsewhere
 * the number is decimal. */
static const char *skip_leading_zeros(enum hm_conf_type type, const char *text)
{
    bool is_number = type == HM_CONF_INTEGER || type == HM_CONF_SIZE || type == HM_CONF_DURATION;
    while (is_number && text[0] == '0' && text[1] >= '0' && text[1] <= '9') {
        text++;
    }
    return text;
}

static void read_scalar(struct reader *reader, struct hm_conf_node *node)
{
    if (!hm_conf_events_at(&reader->events, YAML_SCALAR_EVENT) ||
        hm_conf_events_at_null(&reader->events)) {
        refuse_form(reader, node);
        return;
    }
    const char *text = hm_conf_events_text(&reader->events);
    if (!text) {
        node->broken = true;
        return;
    }
    if (!reader->conf->is_yaml) {
        text = skip_leading_zeros(node->key->type, text);
    }
    HM_LOCAL(hm_buf, why);
    if (!hm_conf_value_read(node, text, &reader->conf->arena, &why)) {
        struct hm_conf_origin at = hm_conf_events_origin(&reader->events);
        const char *cause = hm_text_find_lookalike(hm_bytes_of_text(text));
        hm_conf_error(reader->errors, &at, "%s: %s", node->key->name,
                      cause ? cause : hm_buf_text(&why));
        hm_conf_errors_suggest_word(reader->errors, text,
                                    hm_conf_find_similar_choice(node->key, text));
        node->broken = true;
    }
}

static void read_item(struct reader *reader, struct hm_conf_node *list)
{
    struct hm_conf_node *item = hm_conf_node_new(reader->conf, list, list->key, HM_CONF_ONE, NULL);
    item->origin = hm_conf_events_origin(&reader->events);
    item->document = reader->conf->documents;
    read_value(reader, item);
}

/* The field `integer` of a list whose key has no value. */
#define NULL_LIST 1

bool hm_conf_list_is_null(const struct hm_conf_node *list)
{
    return list->count == 0 && list->integer == NULL_LIST;
}

static void read_list(struct reader *reader, struct hm_conf_node *list)
{
    if (hm_conf_events_at_null(&reader->events)) {
        list->integer = NULL_LIST;
        return;
    }
    bool lone = hm_conf_events_at(&reader->events, YAML_MAPPING_START_EVENT)
                    ? list->key->child != NULL
                    : list->key->type != HM_CONF_MAP &&
                          hm_conf_events_at(&reader->events, YAML_SCALAR_EVENT);
    if (lone) {
        read_item(reader, list); /* a single value counts as a list of one item */
        return;
    }
    if (!hm_conf_events_at(&reader->events, YAML_SEQUENCE_START_EVENT)) {
        refuse_form(reader, list);
        return;
    }
    hm_conf_events_advance(&reader->events);
    while (!reader->events.has_ended &&
           !hm_conf_events_at(&reader->events, YAML_SEQUENCE_END_EVENT)) {
        read_item(reader, list);
        hm_conf_events_advance(&reader->events);
    }
}

/* ---- maps and tables ---- */

static void report_unknown(struct reader *reader, const struct hm_conf_node *map, const char *name)
{
    if (hm_conf_errors_full(reader->errors)) {
        reader->errors->dropped++;
        return;
    }
    HM_LOCAL(hm_buf, text);
    hm_buf_printf(&text, "unknown key %s%s%s: ", HM_QUOTED(name), map->key ? " in " : "",
                  map->key ? map->key->name : "");
    const char *intended = hm_conf_suggest_key(reader->conf, map->schema, name, &text);
    struct hm_conf_origin at = hm_conf_events_origin(&reader->events);
    hm_conf_error(reader->errors, &at, "%s", hm_buf_text(&text));
    hm_conf_errors_suggest_word(reader->errors, name, intended);
}

/* Reports a key whose implementation is absent. A top-level key belongs to a module. A key inside a
 * section belongs to a plugin that is compiled into the section's module. */
static void report_unavailable(struct reader *reader, const struct hm_conf_node *map,
                               const struct hm_conf_key *key)
{
    struct hm_conf_origin at = hm_conf_events_origin(&reader->events);
    if (map->key) {
        hm_conf_error(reader->errors, &at,
                      "%s requires the plugin '%s', which this build does not contain: install a "
                      "build with the plugin, or remove the key",
                      key->name, key->needs);
        return;
    }
    hm_conf_error(reader->errors, &at,
                  "%s belongs to module %s, which this node does not load: add %s to "
                  "'roles' or 'middlewares', %s",
                  key->name, key->needs, key->needs,
                  strstr(at.file, "conf.d/")
                      ? "or create a directory NAME.d next to the node's file NAME.yaml, "
                        "which the node then reads instead of conf.d"
                      : "or remove the key");
}

static const struct hm_conf_key *find_row(struct reader *reader, const struct hm_conf_node *map,
                                          const char *name)
{
    const struct hm_conf_key *key = hm_conf_row(map->schema, name);
    if (key) {
        if (key->needs && reader->conf->mode == HM_CONF_STRICT) {
            report_unavailable(reader, map, key);
        }
        return key->needs ? NULL : key;
    }
    if (map->key || reader->conf->mode == HM_CONF_STRICT) {
        report_unknown(reader, map, name);
    }
    return NULL;
}

/* Returns the schema row for a map entry, or reports an error and returns NULL. */
static const struct hm_conf_key *find_entry(struct reader *reader, const struct hm_conf_node *map,
                                            const char *name)
{
    if (map->shape == HM_CONF_ONE) {
        return find_row(reader, map, name);
    }
    struct hm_conf_origin at = hm_conf_events_origin(&reader->events);
    if (map->count >= TABLE_ENTRIES_MAX) {
        hm_conf_error(reader->errors, &at,
                      "%s has more than 1024 entries: remove the remaining entries",
                      map->key->name);
        return NULL;
    }
    if (!hm_conf_name_fits(map->key->names, name)) {
        const struct hm_conf_type_terms *words = hm_conf_type_terms(map->key->names);
        hm_conf_error(reader->errors, &at, "%s: the name %s is not %s%s%s", map->key->name,
                      HM_QUOTED(name), words->article, words->example ? ": " : "",
                      words->example ? words->example : "");
        return NULL;
    }
    return map->key;
}

static bool can_merge(const struct hm_conf_node *node)
{
    return node->shape != HM_CONF_ONE || node->key->type == HM_CONF_MAP;
}

/* Returns the node for an entry: a new node, or the node from an earlier file to merge into.
 * Reports an error and returns NULL if the key is already set. */
static struct hm_conf_node *open_entry(struct reader *reader, struct hm_conf_node *map,
                                       const struct hm_conf_key *key, const char *name,
                                       struct hm_conf_origin at)
{
    struct hm_conf *conf = reader->conf;
    struct hm_conf_node *node = hm_conf_child(map, name);
    if (node && (node->document == conf->documents || !can_merge(node))) {
        if (conf->is_yaml) {
            hm_conf_error(reader->errors, &at, "%s is set twice: first at %s:%u:%u; remove one",
                          HM_QUOTED(name), node->origin.file, node->origin.line,
                          node->origin.column);
        } else {
            hm_conf_error(reader->errors, &at, "%s is already set in %s: set it only once",
                          HM_QUOTED(name), node->origin.file);
        }
        return NULL;
    }
    if (!node) {
        bool table = map->shape != HM_CONF_ONE;
        enum hm_conf_shape shape = table ? HM_CONF_ONE : key->shape;
        if (map->shape == HM_CONF_LISTS) {
            shape = HM_CONF_LIST;
        }
        node = hm_conf_node_new(conf, map, key, shape, name);
        node->origin = at;
    }
    node->document = conf->documents;
    return node;
}

static const char *copy_name(struct hm_conf *conf, const char *text)
{
    return hm_arena_text(&conf->arena, text, strlen(text));
}

/* Returns a row for the plugin with this name, and sets `file`. Returns NULL if the key is not the
 * name of a plugin. */
static const struct hm_conf_key *find_plugin(struct hm_conf *conf, const struct hm_conf_node *map,
                                             const char *name, const char **file)
{
    if (!hm_conf_has_plugin_keys(conf, map->schema) ||
        !hm_conf_may_name_plugin(map->schema, name)) {
        return NULL;
    }
    struct hm_conf_plugin plugin = {0};
    struct hm_conf_key *key = NULL;
    if (conf->plugin_keys->find(conf->plugin_keys->context, name, &plugin)) {
        key = hm_arena_alloc(&conf->arena, 1, sizeof *key);
        *key = hm_conf_plugin_key(map->schema, copy_name(conf, name), &plugin);
        *file = copy_name(conf, hm_buf_text(&plugin.file));
    }
    hm_buf_fini(&plugin.file);
    return key;
}

static void read_entry(struct reader *reader, struct hm_conf_node *map)
{
    struct hm_conf_origin at = hm_conf_events_origin(&reader->events);
    struct hm_conf_node *node = NULL;
    const char *plugin_file = NULL;
    if (hm_conf_events_at(&reader->events, YAML_SCALAR_EVENT)) {
        const char *text = hm_conf_events_text(&reader->events);
        const struct hm_conf_key *key =
            text ? find_plugin(reader->conf, map, text, &plugin_file) : NULL;
        if (text && !key) {
            size_t errors_before = reader->errors->count;
            key = find_entry(reader, map, text);
            /* The key may name a plugin that is not installed. Its map then needs no other key. */
            if (reader->errors->count > errors_before &&
                hm_conf_has_plugin_keys(reader->conf, map->schema)) {
                map->broken = true;
            }
        }
        if (key) {
            const char *name =
                map->shape == HM_CONF_ONE ? key->name : copy_name(reader->conf, text);
            node = open_entry(reader, map, key, name, at);
        }
    } else if (!hm_conf_events_at(&reader->events, YAML_ALIAS_EVENT)) {
        hm_conf_error(reader->errors, &at, "a key must be a single word, not %s",
                      hm_conf_events_kind_text(&reader->events));
        hm_conf_events_skip(&reader->events);
    }
    hm_conf_events_advance(&reader->events);
    if (node && plugin_file) {
        node->text = plugin_file;
    }
    if (!node || (plugin_file && !node->schema)) {
        hm_conf_events_skip(&reader->events);
    } else if (reader->events.has_ended) {
        node->broken = true; /* the value of this key could not be read */
    } else {
        read_value(reader, node);
    }
}

static void read_map(struct reader *reader, struct hm_conf_node *map)
{
    if (hm_conf_events_at_null(&reader->events)) {
        return; /* a section with all lines commented out */
    }
    if (!hm_conf_events_at(&reader->events, YAML_MAPPING_START_EVENT)) {
        refuse_form(reader, map);
        return;
    }
    hm_conf_events_advance(&reader->events);
    while (!reader->events.has_ended &&
           !hm_conf_events_at(&reader->events, YAML_MAPPING_END_EVENT)) {
        read_entry(reader, map);
        hm_conf_events_advance(&reader->events);
    }
}

/* Reads a value. The reader is at its first event before, and at its last event after the call. */
static void read_value(struct reader *reader, struct hm_conf_node *node)
{
    if (reader->events.has_ended) {
        return;
    }
    if (node->shape == HM_CONF_LIST) {
        read_list(reader, node);
    } else if (node->shape != HM_CONF_ONE || !node->key || node->key->type == HM_CONF_MAP) {
        read_map(reader, node);
    } else if (node->key->child && hm_conf_events_at(&reader->events, YAML_MAPPING_START_EVENT)) {
        node->schema = node->key->child;
        read_map(reader, node);
    } else {
        read_scalar(reader, node);
    }
}

/* ---- files ---- */

struct hm_conf *hm_conf_new(const struct hm_conf_schema *schema, enum hm_conf_mode mode)
{
    struct hm_conf *conf = hm_alloc(1, sizeof *conf);
    conf->schema = schema;
    conf->mode = mode;
    conf->root = hm_conf_node_new(conf, NULL, NULL, HM_CONF_ONE, NULL);
    conf->root->schema = schema;
    return conf;
}

void hm_conf_allow_aliases(struct hm_conf *conf)
{
    conf->allows_aliases = true;
}

bool hm_conf_may_name_plugin(const struct hm_conf_schema *schema, const char *name)
{
    return !hm_conf_row(schema, name) && hm_conf_name_fits(HM_CONF_SERVICE, name);
}

struct hm_conf_key hm_conf_plugin_key(const struct hm_conf_schema *schema, const char *name,
                                      const struct hm_conf_plugin *plugin)
{
    return (struct hm_conf_key){.name = name,
                                .type = HM_CONF_MAP,
                                .child = plugin->schema,
                                .one_of = schema->keys[schema->count - 1].one_of,
                                .is_code_file = plugin->is_untrusted};
}

void hm_conf_accept_plugin_keys(struct hm_conf *conf, const struct hm_conf_plugin_keys *keys)
{
    conf->plugin_keys = keys;
}

static void read_file(struct reader *reader)
{
    hm_conf_events_advance(&reader->events); /* stream start */
    hm_conf_events_advance(&reader->events); /* document start, or stream end */
    if (hm_conf_events_at(&reader->events, YAML_STREAM_END_EVENT) || reader->events.has_ended) {
        return;
    }
    hm_conf_events_advance(&reader->events);
    read_value(reader, reader->conf->root);
    reader->conf->is_truncated |= reader->conf->root->broken;
    reader->conf->root->broken = false;
    hm_conf_events_advance(&reader->events); /* document end */
    hm_conf_events_advance(&reader->events);
    if (!reader->events.has_ended && !hm_conf_events_at(&reader->events, YAML_STREAM_END_EVENT)) {
        struct hm_conf_origin at = hm_conf_events_origin(&reader->events);
        hm_conf_error(reader->errors, &at,
                      "multiple YAML documents (---) are not supported: move this document to a "
                      "separate file in conf.d");
    }
}

/* Returns the position of the first character of the new document. */
static struct hm_conf_origin begin_document(struct hm_conf *conf, const char *name)
{
    struct hm_conf_origin start = {copy_name(conf, name), ++conf->documents, 1, 1};
    if (conf->documents == 1) {
        conf->root->origin = start;
    }
    return start;
}

void hm_conf_add_tokens(struct hm_conf *conf, const char *source,
                        const struct hm_conf_tokens *tokens, struct hm_conf_errors *errors)
{
    struct reader reader = {.conf = conf, .errors = errors};
    conf->is_yaml = false;
    hm_conf_events_init_tokens(&reader.events, begin_document(conf, source), tokens, errors);
    hm_conf_events_advance(&reader.events);
    read_value(&reader, conf->root);
    conf->is_truncated |= reader.events.has_ended;
}

void hm_conf_add(struct hm_conf *conf, const char *file, struct hm_bytes text,
                 struct hm_conf_errors *errors)
{
    struct hm_conf_origin start = begin_document(conf, file);
    conf->is_yaml = true;
    if (text.size > HM_CONF_BYTES_MAX) {
        hm_conf_error(errors, &start,
                      "the file is larger than 4 MiB: split it into files in conf.d");
        conf->is_truncated = true;
        return;
    }
    struct reader reader = {.conf = conf, .errors = errors};
    hm_conf_events_init(&reader.events, start, text, errors);
    reader.events.allows_aliases = conf->allows_aliases;
    read_file(&reader);
    conf->is_truncated |= reader.events.has_ended;
    hm_conf_events_fini(&reader.events);
}

const struct hm_conf_node *hm_conf_root(const struct hm_conf *conf)
{
    return conf->root;
}

void hm_conf_free(struct hm_conf *conf)
{
    if (conf) {
        hm_arena_fini(&conf->arena);
        hm_free(conf);
    }
}
