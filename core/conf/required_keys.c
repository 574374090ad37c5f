/* Checks the whole configuration after the last file: required keys, keys that exclude each other,
 * and defaults. */
#include "core/conf/internal.h"
#include "core/conf/value.h"

#include <string.h>

static void finish_map(struct hm_conf *conf, struct hm_conf_node *map,
                       const struct hm_conf_node *before, bool check,
                       struct hm_conf_errors *errors);

/* Modules supply their own schemas, so an invalid default is reported as a configuration error
 * rather than asserted. */
static void set_default(struct hm_conf *conf, struct hm_conf_node *node, const char *text,
                        struct hm_conf_errors *errors)
{
    HM_LOCAL(hm_buf, why);
    if (!hm_conf_value_read(node, text, &conf->arena, &why)) {
        node->broken = true;
        hm_conf_error(
            errors, &conf->root->origin,
            "the default of %s is invalid: %s; fix it in the module's source code, or set %s",
            node->key->name, hm_buf_text(&why), node->key->name);
    }
}

/* Removes invalid values, which were kept to know which keys are present. Lists, tables and maps
 * stay in a map, but empty, because readers rely on them. */
static void remove_broken(struct hm_conf_node *parent)
{
    struct hm_conf_node *child = parent->first;
    parent->first = parent->last = NULL;
    parent->count = 0;
    while (child) {
        struct hm_conf_node *next = child->next;
        bool has_children = child->shape != HM_CONF_ONE || child->schema;
        if (!child->broken || (parent->schema && has_children)) {
            *(parent->last ? &parent->last->next : &parent->first) = child;
            parent->last = child;
            parent->count++;
            child->next = NULL;
        }
        child = next;
    }
}

/* Adds the items of a default such as "a, b". */
static void set_default_list(struct hm_conf *conf, struct hm_conf_node *list, const char *text,
                             struct hm_conf_errors *errors)
{
    while (*text) {
        const char *comma = strstr(text, ", ");
        size_t size = comma ? (size_t)(comma - text) : strlen(text);
        char *item = hm_arena_text(&conf->arena, text, size);
        set_default(conf, hm_conf_node_new(conf, list, list->key, HM_CONF_ONE, NULL), item, errors);
        text += size + (comma ? 2 : 0);
    }
}

/* Does nothing if the key is set, or has no default. */
static void add_default(struct hm_conf *conf, struct hm_conf_node *map,
                        const struct hm_conf_key *key, struct hm_conf_errors *errors)
{
    bool value = key->shape == HM_CONF_ONE && key->type != HM_CONF_MAP;
    if (key->needs || (value && !key->fallback) || hm_conf_child(map, key->name)) {
        return;
    }
    struct hm_conf_node *node = hm_conf_node_new(conf, map, key, key->shape, key->name);
    if (value) {
        set_default(conf, node, key->fallback, errors);
    } else if (key->shape == HM_CONF_ONE) {
        finish_map(conf, node, NULL, false, errors);
    } else if (key->shape == HM_CONF_LIST && key->fallback) {
        set_default_list(conf, node, key->fallback, errors);
        remove_broken(node);
    }
}

/* `before` is the previous item of the enclosing list, or NULL. */
static void finish_value(struct hm_conf *conf, struct hm_conf_node *node,
                         const struct hm_conf_node *before, bool check,
                         struct hm_conf_errors *errors)
{
    if (node->schema) {
        finish_map(conf, node, before, check && !node->broken, errors);
        return;
    }
    const struct hm_conf_node *last = NULL;
    for (struct hm_conf_node *item = node->first; item; item = item->next) {
        finish_value(conf, item, node->shape == HM_CONF_LIST ? last : NULL, check, errors);
        last = item;
    }
    remove_broken(node);
}

/* Appends how a message refers to the map, such as "this entry of 'sites'". */
static void describe_map(const struct hm_conf_node *map, struct hm_buf *out)
{
    if (map->key->shape != HM_CONF_ONE) {
        hm_buf_append_text(out, "this entry of ");
    }
    hm_buf_printf(out, "'%s'", map->key->name);
}

static void report_missing_key(const struct hm_conf_node *map, const struct hm_conf_key *key,
                               struct hm_conf_errors *errors)
{
    HM_LOCAL(hm_buf, place);
    if (!map->key) {
        hm_conf_error(errors, &map->origin, "%s is missing: %s", key->name, key->help);
        return;
    }
    describe_map(map, &place);
    hm_conf_error(errors, &map->origin, "%s needs the key '%s' (%s)", hm_buf_text(&place),
                  key->name, key->help);
}

static void report_missing_group(const struct hm_conf_node *map, const char *names,
                                 struct hm_conf_errors *errors)
{
    HM_LOCAL(hm_buf, place);
    if (!map->key) {
        hm_conf_error(errors, &map->origin, "one of these keys is required: %s", names);
        return;
    }
    describe_map(map, &place);
    hm_conf_error(errors, &map->origin, "%s needs one of these keys: %s", hm_buf_text(&place),
                  names);
}

static bool is_in_group(const struct hm_conf_key *key, const struct hm_conf_key *first)
{
    return key->one_of && strcmp(key->one_of, first->one_of) == 0;
}

/* Checks a group of keys that exclude each other: at most one, and exactly one if required. Errors
 * are reported once, at the group's first row. */
static void check_group(const struct hm_conf_node *map, size_t first_row,
                        struct hm_conf_errors *errors)
{
    const struct hm_conf_key *first = &map->schema->keys[first_row];
    if (HM_FIND(map->schema->keys, first_row, key, is_in_group(key, first))) {
        return;
    }
    const struct hm_conf_node *set = NULL;
    for (const struct hm_conf_node *node = map->first; node; node = node->next) {
        if (!is_in_group(node->key, first)) {
            continue;
        }
        if (set) {
            hm_conf_error(errors, &node->origin,
                          "'%s' and '%s' are mutually exclusive: set only one of them", set->name,
                          node->name);
        }
        set = node;
    }
    if (!set && first->required) {
        HM_LOCAL(hm_buf, names);
        HM_EACH(map->schema->keys, map->schema->count, key) {
            if (is_in_group(key, first)) {
                hm_buf_printf(&names, "%s%s", names.size ? ", " : "", key->name);
            }
        }
        report_missing_group(map, hm_buf_text(&names), errors);
    }
}

/* True if the key is missing, or its list is empty. */
static bool is_missing(const struct hm_conf_node *map, const struct hm_conf_key *key)
{
    const struct hm_conf_node *node = hm_conf_child(map, key->name);
    return !node || (!node->broken && node->shape != HM_CONF_ONE && node->count == 0);
}

static void check_row(const struct hm_conf_node *map, size_t row, struct hm_conf_errors *errors)
{
    const struct hm_conf_key *key = &map->schema->keys[row];
    if (key->one_of) {
        check_group(map, row, errors);
    } else if (key->required && is_missing(map, key)) {
        report_missing_key(map, key, errors);
    }
}

/* Shares the default nodes of the previous list item, `before`, if `map` sets the same keys in
 * the same order. This saves memory in lists with thousands of maps, such as zones. Returns true if
 * the nodes are shared. */
static bool share_defaults(struct hm_conf_node *map, const struct hm_conf_node *before)
{
    if (!before || before->schema != map->schema) {
        return false;
    }
    struct hm_conf_node *other = before->first; /* the defaults follow the keys that are set */
    for (const struct hm_conf_node *node = map->first; node; node = node->next) {
        if (!other || other->key != node->key || other->origin.line == 0) {
            return false;
        }
        other = other->next;
    }
    if (other && other->origin.line > 0) {
        return false;
    }
    for (; other; other = other->next) {
        *(map->last ? &map->last->next : &map->first) = other;
        map->last = other;
        map->count++;
    }
    return true;
}

static void finish_map(struct hm_conf *conf, struct hm_conf_node *map,
                       const struct hm_conf_node *before, bool check, struct hm_conf_errors *errors)
{
    for (size_t i = 0; check && i < map->schema->count; i++) {
        if (!map->schema->keys[i].needs) {
            check_row(map, i, errors);
        }
    }
    for (struct hm_conf_node *node = map->first; node; node = node->next) {
        finish_value(conf, node, NULL, check, errors);
    }
    bool shared = share_defaults(map, before);
    for (size_t i = 0; i < map->schema->count && !shared; i++) {
        add_default(conf, map, &map->schema->keys[i], errors);
    }
    remove_broken(map);
}

enum hm_status hm_conf_finish(struct hm_conf *conf, struct hm_conf_errors *errors)
{
    finish_map(conf, conf->root, NULL, conf->mode != HM_CONF_PEEK && !conf->is_truncated, errors);
    return errors->count == 0 ? HM_OK : HM_BAD_CONFIG;
}
