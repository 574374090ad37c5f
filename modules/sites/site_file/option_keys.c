#include "modules/sites/site_file/option_keys.h"

#include "core/conf/networks.h"
#include "core/conf/quoting.h"
#include "core/plugin_host/output/json.h"

#include <inttypes.h>

/* ---- reading ---- */

/* `node` may be nullptr. */
static bool is_set(const struct hm_conf_node *node)
{
    return node && node->origin.line > 0;
}

/* Returns the value of a row in the map of a site or a route, or nullptr. */
static const struct hm_conf_node *find_value(const struct hm_conf_node *map,
                                             const struct hm_site_key *key)
{
    const struct hm_conf_node *node = hm_conf_child(map, hm_site_keys[key->base].name);
    if (key->member) {
        node = hm_conf_child(node, key->member);
    }
    return is_set(node) ? node : nullptr;
}

/* The children of a list, table or map, in the order of the canonical text. */
struct items {
    const struct hm_conf_node **nodes;
    uint32_t count;
};

/* The rows of a map's schema are in one array, and the entries of a table share their row. */
static int compare_entries(const void *left, const void *right)
{
    const struct hm_conf_node *const *a = left, *const *b = right;
    if ((*a)->key != (*b)->key) {
        return (*a)->key < (*b)->key ? -1 : 1;
    }
    return strcmp((*a)->name, (*b)->name);
}

static struct items list_items(const struct hm_conf_node *value, struct hm_arena *arena)
{
    struct items items = {hm_arena_alloc(arena, value->count + 1, sizeof *items.nodes)};
    for (const struct hm_conf_node *item = value->first; item; item = item->next) {
        if (!value->schema || is_set(item)) {
            items.nodes[items.count++] = item;
        }
    }
    if (value->shape != HM_CONF_LIST) {
        HM_SORT(items.nodes, items.count, compare_entries);
    }
    return items;
}

const struct hm_conf_node *hm_site_options_locate(const struct hm_conf_node *map,
                                                  enum hm_site_option option, uint32_t item)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_conf_node *value = find_value(map, &hm_site_keys[option]);
    if (!value) {
        return map;
    }
    const struct items items = list_items(value, &arena);
    return value->shape != HM_CONF_ONE && item < items.count ? items.nodes[item] : value;
}

static bool has_control_character(const char *text)
{
    return HM_FIND(text, strlen(text), byte, (uint8_t)*byte < ' ') != nullptr;
}

/* Returns a static message if the scalar would change the structure of the text. */
static const char *append_scalar(const struct hm_conf_node *node, struct hm_buf *out)
{
    if (node->key->type == HM_CONF_SIZE || node->key->type == HM_CONF_DURATION) {
        hm_buf_printf(out, "%" PRId64, node->integer);
        return nullptr;
    }
    hm_buf_append_text(out, node->text);
    return has_control_character(node->text) ? "a value must be printable text in one line"
                                             : nullptr;
}

/* Appends the text of a value in the syntax of core/sites/site_keys.h. */
static struct hm_key_error append_text(const struct hm_conf_node *value, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    if (value->shape == HM_CONF_ONE && !value->schema) {
        return (struct hm_key_error){append_scalar(value, out)};
    }
    const struct items items = list_items(value, &arena);
    for (uint32_t i = 0; i < items.count; i++) {
        const struct hm_conf_node *item = items.nodes[i];
        if (value->shape == HM_CONF_LIST) {
            if (item->text[0] == '\0' || strchr(item->text, ',')) {
                return (struct hm_key_error){"an item cannot be empty, or contain a comma", i};
            }
            hm_buf_append_text(out, i ? "," : "");
        } else {
            if (strchr(item->name, ':') || has_control_character(item->name)) {
                return (struct hm_key_error){"a name cannot contain a colon or a line break", i};
            }
            hm_buf_printf(out, "%s%s:", i ? "\t" : "", item->name);
        }
        const char *message = append_scalar(item, out);
        if (message) {
            return (struct hm_key_error){message, i};
        }
    }
    return (struct hm_key_error){};
}

/* Returns the row for the form of the key that the map has. */
static const struct hm_site_key *select_form(const struct hm_conf_node *map,
                                             const struct hm_site_key *base)
{
    const struct hm_site_key *form =
        HM_FIND(hm_site_keys, HM_COUNT(hm_site_keys), key,
                key->member && key->base == base->base && find_value(map, key));
    return form ? form : base;
}

static struct hm_key_error read_key(const struct hm_conf_node *map, const struct hm_site_key *key,
                                    struct hm_arena *arena, struct hm_site_options *out)
{
    HM_LOCAL(hm_buf, text);
    if (key->member && list_items(find_value(map, &hm_site_keys[key->base]), arena).count > 1) {
        return (struct hm_key_error){"this form has no other keys: remove the keys beside it"};
    }
    struct hm_key_error error = append_text(find_value(map, key), &text);
    if (error.message) {
        return error;
    }
    const struct hm_bytes copy = hm_arena_copy(arena, hm_bytes_of_text(hm_buf_text(&text)));
    error = hm_site_key_parse(key, copy, arena, out);
    if (!error.message && key->member && !hm_site_key_is_stated(key, out)) {
        return (struct hm_key_error){"the value is empty"};
    }
    return error;
}

struct hm_site_options hm_site_options_read(const struct hm_conf_node *map, bool is_route,
                                            struct hm_arena *arena, struct hm_conf_errors *errors)
{
    struct hm_site_options options = {};
    HM_EACH(hm_site_keys, HM_COUNT(hm_site_keys), base) {
        if (base->member || (is_route && base->is_site_only) || !find_value(map, base)) {
            continue;
        }
        const struct hm_site_key *key = select_form(map, base);
        struct hm_site_options extended = options;
        const struct hm_key_error error = read_key(map, key, arena, &extended);
        if (error.message) {
            const struct hm_conf_node *node =
                hm_site_options_locate(map, hm_site_key_number(key), error.item);
            hm_conf_error(errors, &node->origin, "%s: %s", node->key->name, error.message);
        } else {
            options = extended;
        }
    }
    return options;
}

/* ---- JSON ---- */

static json_t *describe_scalar(const struct hm_conf_key *schema, struct hm_bytes text)
{
    HM_LOCAL(hm_buf, spelled);
    hm_site_text_spell(schema, text, &spelled);
    return hm_json_text(hm_bytes_of_text(hm_buf_text(&spelled)));
}

static json_t *describe_value(const struct hm_conf_key *schema, struct hm_bytes text)
{
    if (schema->shape == HM_CONF_LIST) {
        json_t *list = json_array();
        while (text.size) {
            json_array_append_new(list, describe_scalar(schema, hm_networks_take_item(&text)));
        }
        return list;
    }
    const bool is_map = schema->child && HM_FIND(text.data, text.size, byte, *byte == ':');
    if (schema->shape == HM_CONF_ONE && !is_map) {
        return describe_scalar(schema, text);
    }
    json_t *object = json_object();
    for (struct hm_bytes name, value; hm_site_text_next_entry(&text, &name, &value);) {
        HM_LOCAL(hm_buf, copy);
        hm_buf_set(&copy, name);
        const struct hm_conf_key *row =
            is_map ? hm_conf_row(schema->child, hm_buf_text(&copy)) : schema;
        json_object_set_new(object, hm_buf_text(&copy), describe_scalar(row ? row : schema, value));
    }
    return object;
}

void hm_site_options_to_json(const struct hm_site_options *options, json_t *object)
{
    HM_EACH(hm_site_keys, HM_COUNT(hm_site_keys), key) {
        if (!hm_site_key_is_stated(key, options)) {
            continue;
        }
        HM_LOCAL(hm_buf, text);
        hm_site_key_print(key, options, &text);
        json_t *value = describe_value(hm_site_key_schema(key), hm_buf_view(&text));
        json_object_set_new(object, hm_site_keys[key->base].name,
                            key->member ? json_pack("{s:o}", key->member, value) : value);
    }
}

/* ---- YAML ---- */

void hm_site_write_scalar(struct hm_buf *out, const char *before, struct hm_bytes value)
{
    HM_LOCAL(hm_buf, copy);
    hm_buf_set(&copy, value);
    hm_conf_put_between(out, HM_CONF_YAML, before, hm_buf_text(&copy), "");
}

/* Writes a result of describe_value in the flow style. `schema` is nullptr for a nested value. */
static void write_value(json_t *value, const struct hm_conf_key *schema, struct hm_buf *out)
{
    const char *before = "", *name;
    json_t *item;
    size_t i;
    if (json_is_array(value)) {
        hm_buf_append_text(out, "[");
        json_array_foreach(value, i, item) {
            hm_buf_append_text(out, i ? ", " : "");
            write_value(item, nullptr, out);
        }
        hm_buf_append_text(out, "]");
    } else if (json_is_object(value)) {
        hm_buf_append_text(out, "{");
        json_object_foreach(value, name, item) {
            hm_conf_put_between(out, HM_CONF_YAML, before, name, ": ");
            write_value(item, nullptr, out);
            before = ", ";
        }
        hm_buf_append_text(out, "}");
    } else if (schema && schema->type != HM_CONF_TEXT) { /* a number or a keyword */
        hm_buf_append_text(out, json_string_value(value));
    } else {
        hm_conf_put_value(HM_CONF_YAML, json_string_value(value), out);
    }
}

void hm_site_options_write(const struct hm_site_options *options, const char *separator,
                           struct hm_buf *out)
{
    json_auto_t *object = json_object();
    hm_site_options_to_json(options, object);
    const char *name;
    json_t *value;
    json_object_foreach(object, name, value) {
        hm_buf_printf(out, "%s%s: ", separator, name);
        write_value(value, &hm_site_key_find(hm_bytes_of_text(name))->schema, out);
    }
}
