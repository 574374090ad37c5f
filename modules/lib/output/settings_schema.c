/* The JSON Schema of settings, and of the parameters of the HTTP API: draft 2020-12. */
#include "modules/lib/output/column_printer.h"
#include "modules/lib/output/show.h"

#include "core/conf/value.h"

#include <string.h>

static json_t *map_schema(const struct hm_conf_schema *schema, json_t *out);

static json_t *with_range(json_t *json, const struct hm_conf_key *key, const char *low,
                          const char *high)
{
    if (key->min != 0 || key->max != 0) {
        json_object_set_new(json, low, json_integer(key->min));
        json_object_set_new(json, high, key->max >= key->min ? json_integer(key->max) : NULL);
    }
    return json;
}

static json_t *choice_schema(const struct hm_conf_key *key)
{
    json_t *words = json_array();
    for (const char *const *choice = key->choices; *choice; choice++) {
        json_array_append_new(words, json_string(*choice));
    }
    json_t *json = json_pack("{s:o}", "enum", words);
    return key->child
               ? json_pack("{s:[o, o]}", "anyOf", json, map_schema(key->child, json_object()))
               : json;
}

static json_t *value_schema(const struct hm_conf_key *key)
{
    switch (key->type) {
    case HM_CONF_MAP:
        return map_schema(key->child, json_object());
    case HM_CONF_FLAG:
        return hm_schema_of_types("boolean");
    case HM_CONF_INTEGER:
        return with_range(hm_schema_of_types("integer"), key, "minimum", "maximum");
    case HM_CONF_TEXT:
        return with_range(hm_schema_of_types("string"), key, "minLength", "maxLength");
    case HM_CONF_CHOICE:
        return choice_schema(key);
    case HM_CONF_SIZE:
        return json_pack("{s:[s, s], s:s}", "type", "integer", "string", "pattern",
                         "^[0-9]+ *(B|K|M|G|KiB|MiB|GiB)?$");
    case HM_CONF_DURATION:
        return json_pack("{s:s, s:s}", "type", "string", "pattern", "^[0-9]+ *(ms|s|m|h|d)$");
    case HM_CONF_PATH:
        return json_pack("{s:s, s:s}", "type", "string", "pattern", "^/");
    default:
        return json_pack("{s:s, s:s}", "type", "string", "description",
                         hm_conf_type_terms(key->type)->article);
    }
}

static json_t *shape_schema(const struct hm_conf_key *key)
{
    json_t *json = value_schema(key);
    if (key->shape == HM_CONF_LIST || key->shape == HM_CONF_LISTS) {
        json_t *list = json_pack("{s:s, s:O}", "type", "array", "items", json);
        if (key->required) {
            json_object_set_new(list, "minItems", json_integer(1));
        }
        json = json_pack("{s:[o, o]}", "anyOf", list, json);
    }
    return key->shape == HM_CONF_TABLE || key->shape == HM_CONF_LISTS
               ? json_pack("{s:s, s:o}", "type", "object", "additionalProperties", json)
               : json;
}

/* Returns the constraint for a group of mutually exclusive keys: at most one, or exactly one if
 * required. Returns NULL unless `first` is the first key of a group. */
static json_t *group_schema(const struct hm_conf_schema *schema, const struct hm_conf_key *first)
{
    json_auto_t *any = json_array();
    for (size_t i = 0; i < schema->count && first->one_of; i++) {
        const struct hm_conf_key *key = &schema->keys[i];
        if (!key->one_of || strcmp(key->one_of, first->one_of) != 0) {
            continue;
        }
        if (key < first) {
            break;
        }
        json_array_append_new(any, json_pack("{s:[s]}", "required", key->name));
    }
    if (json_array_size(any) == 0) {
        return NULL;
    }
    json_t *one = json_copy(any);
    if (!first->required) {
        json_array_append_new(one, json_pack("{s:{s:O}}", "not", "anyOf", any));
    }
    return json_pack("{s:o}", "oneOf", one);
}

/* An empty list would be wrong in a schema. */
static void put_list(json_t *out, const char *key, json_t *list)
{
    if (json_array_size(list) > 0) {
        json_object_set(out, key, list);
    }
    json_decref(list);
}

/* Adds the schema of a map to `out`, without the keys of modules that are not loaded. */
static json_t *map_schema(const struct hm_conf_schema *schema, json_t *out)
{
    json_t *properties = json_object();
    json_t *required = json_array();
    json_t *groups = json_array();
    HM_EACH(schema->keys, schema->count, key) {
        if (key->needs) {
            continue;
        }
        json_object_set_new(
            properties, key->name,
            json_pack("{s:s*, s:[o]}", "description", key->help, "allOf", shape_schema(key)));
        json_t *group = group_schema(schema, key);
        if (group) {
            json_array_append_new(groups, group);
        } else if (key->required && !key->one_of) {
            json_array_append_new(required, json_string(key->name));
        }
    }
    json_object_set_new(out, "type", json_string("object"));
    json_object_set_new(out, "additionalProperties", json_false());
    json_object_set_new(out, "properties", properties);
    put_list(out, "required", required);
    put_list(out, "allOf", groups);
    return out;
}

json_t *hm_show_settings_schema(const struct hm_conf_schema *schema, const char *title)
{
    return map_schema(schema,
                      json_pack("{s:s, s:s}", "$schema",
                                "https://json-schema.org/draft/2020-12/schema", "title", title));
}
