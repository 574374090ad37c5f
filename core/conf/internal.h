/* The configuration tree during parsing. Private to this directory. */
#pragma once

#include "core/conf/parser.h"
#include "core/conf/plugin_keys.h"

struct hm_conf {
    const struct hm_conf_schema *schema;
    enum hm_conf_mode mode;
    struct hm_arena arena;     /* memory of the tree's nodes and strings */
    struct hm_conf_node *root; /* root of the configuration tree; never NULL */
    uint32_t documents;        /* files read so far */
    bool is_yaml;              /* the current document is YAML, so errors may explain YAML */
    const struct hm_conf_plugin_keys *plugin_keys; /* may be NULL */
    bool allows_aliases;
    bool is_truncated; /* a file could not be read to its end, so missing keys are not
                 reported */
};

/* Adds a node to `parent` (may be NULL) for the row `key`, in the given shape. */
struct hm_conf_node *hm_conf_node_new(struct hm_conf *conf, struct hm_conf_node *parent,
                                      const struct hm_conf_key *key, enum hm_conf_shape shape,
                                      const char *name);
/* Returns true if the keys of a map with this schema may be the names of plugins. */
static inline bool hm_conf_has_plugin_keys(const struct hm_conf *conf,
                                           const struct hm_conf_schema *schema)
{
    return conf->plugin_keys && schema && conf->plugin_keys->schema == schema;
}
/* Appends a suggestion for fixing an unknown key in a map of this schema (unknown_key.c). Returns
 * the intended key if the suggestion corrects a misspelling, and otherwise NULL. */
const char *hm_conf_suggest_key(const struct hm_conf *conf, const struct hm_conf_schema *schema,
                                const char *name, struct hm_buf *text);
