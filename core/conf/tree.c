#include "core/conf/tree.h"

#include <string.h>

/* A node in a map shares the name of its row, and most other keys differ in the first letter. */
static bool is_same_key(const char *a, const char *b)
{
    return a == b || (*a == *b && strcmp(a, b) == 0);
}

struct hm_conf_node *hm_conf_child(const struct hm_conf_node *map, const char *name)
{
    struct hm_conf_node *node = map ? map->first : NULL;
    while (node && !is_same_key(node->name, name)) {
        node = node->next;
    }
    return node;
}

const struct hm_conf_key *hm_conf_row(const struct hm_conf_schema *schema, const char *name)
{
    return HM_FIND(schema->keys, schema->count, key, is_same_key(key->name, name));
}

/* Like HM_ASSERT, but names the key, because the caller may be a plugin, whose author does not have
 * this source file. */
static void assert_about_key(bool holds, const char *name, const char *claim)
{
    if (!holds) {
        char text[256];
        snprintf(text, sizeof text, "the setting '%s' that a module reads %s", name, claim);
        hm_assert_failed(text, __FILE__, __LINE__);
    }
}

/* Returns the row of a key, and sets `node` to its value or to NULL. */
static const struct hm_conf_key *require_row(const struct hm_conf_node *map, const char *name,
                                             const struct hm_conf_node **node)
{
    HM_ASSERT(map && map->schema);
    *node = hm_conf_child(map, name);
    const struct hm_conf_key *row = *node ? (*node)->key : hm_conf_row(map->schema, name);
    assert_about_key(row != NULL, name, "must be in the module's schema");
    return row;
}

const struct hm_conf_node *hm_conf_get(const struct hm_conf_node *map, const char *name)
{
    const struct hm_conf_node *node;
    require_row(map, name, &node);
    return node;
}

bool hm_conf_is_set(const struct hm_conf_node *map, const char *name)
{
    const struct hm_conf_node *node = hm_conf_get(map, name);
    return node && node->origin.line > 0;
}

static const struct hm_conf_node *value_of(const struct hm_conf_node *map, const char *name,
                                           unsigned types)
{
    const struct hm_conf_node *node;
    const struct hm_conf_key *row = require_row(map, name, &node);
    assert_about_key(row->shape == HM_CONF_ONE && (types & (1u << row->type)), name,
                     "must be a single value with the type of the accessor");
    return node;
}

bool hm_conf_flag(const struct hm_conf_node *map, const char *name)
{
    const struct hm_conf_node *node = value_of(map, name, 1u << HM_CONF_FLAG);
    return node && node->integer;
}

int64_t hm_conf_integer(const struct hm_conf_node *map, const char *name)
{
    const struct hm_conf_node *node =
        value_of(map, name, 1u << HM_CONF_INTEGER | 1u << HM_CONF_SIZE);
    return node ? node->integer : 0;
}

hm_ms hm_conf_duration(const struct hm_conf_node *map, const char *name)
{
    const struct hm_conf_node *node = value_of(map, name, 1u << HM_CONF_DURATION);
    return node ? (hm_ms)node->integer : 0;
}

const char *hm_conf_text(const struct hm_conf_node *map, const char *name)
{
    const struct hm_conf_node *node = value_of(map, name, ~(1u << HM_CONF_MAP));
    return node ? node->text : NULL;
}

struct hm_addr hm_conf_address(const struct hm_conf_node *map, const char *name,
                               uint16_t port_default)
{
    const struct hm_conf_node *node =
        value_of(map, name, 1u << HM_CONF_IP | 1u << HM_CONF_ADDRESS | 1u << HM_CONF_HOST);
    struct hm_addr addr = {0};
    if (node) {
        addr = node->addr;
        if (addr.port == 0) {
            addr.port = port_default;
        }
    }
    return addr;
}

const struct hm_conf_node *hm_conf_first(const struct hm_conf_node *map, const char *name)
{
    const struct hm_conf_node *node = hm_conf_get(map, name);
    return node ? node->first : NULL;
}

bool hm_conf_check_choice(const struct hm_conf_node *node, const char *what,
                          const char *const *choices, size_t count, const char *otherwise,
                          struct hm_conf_errors *errors)
{
    const char *best = NULL;
    for (size_t i = 0; i < count; i++) {
        if (strcmp(node->text, choices[i]) == 0) {
            return true;
        }
        best = hm_text_best_match(node->text, best, choices[i]);
    }
    HM_LOCAL(hm_buf, text);
    hm_buf_printf(&text, "unknown %s %s", what, HM_QUOTED(node->text));
    if (best) {
        hm_buf_printf(&text, ": did you mean '%s'?", best);
    } else {
        hm_buf_append_text(&text, count ? ": valid values are " : ": none are available");
        for (size_t i = 0; i < count; i++) {
            hm_buf_printf(&text, "%s%s", i ? ", " : "", choices[i]);
        }
        hm_buf_append_text(&text, otherwise);
    }
    hm_conf_error(errors, &node->origin, "%s", hm_buf_text(&text));
    hm_conf_errors_suggest_word(errors, node->text, best);
    return false;
}
