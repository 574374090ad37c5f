/* Keys that are the names of plugins, such as `blocklist` in `filters: [blocklist: {..}]`. The
 * value of such a key is a map with the plugin's schema, and the `text` of its node is the plugin's
 * file. The key is an alternative to the last key of the map's schema (`one_of`). */
#pragma once

#include "core/conf/parser.h"

struct hm_conf_plugin {
    struct hm_buf file;
    const struct hm_conf_schema *schema; /* NULL: the plugin is not loaded; its value is skipped */
    bool is_untrusted;                   /* becomes `is_code_file` of the key */
};

struct hm_conf_plugin_keys {
    const struct hm_conf_schema *schema; /* the maps with this schema accept such keys */
    /* Returns false if no plugin has this name, which is a label. `out` is zeroed. */
    bool (*find)(void *context, const char *name, struct hm_conf_plugin *out);
    void *context;
};

/* Returns true if `name` is a label, and is not a key of `schema`. */
bool hm_conf_may_name_plugin(const struct hm_conf_schema *schema, const char *name);
/* Returns the key of a plugin in a map with this schema. The key points to `name`, and has no help.
 */
struct hm_conf_key hm_conf_plugin_key(const struct hm_conf_schema *schema, const char *name,
                                      const struct hm_conf_plugin *plugin);
/* Call it before the first file is added. `keys` must be valid until the last file is added. */
void hm_conf_accept_plugin_keys(struct hm_conf *conf, const struct hm_conf_plugin_keys *keys);
