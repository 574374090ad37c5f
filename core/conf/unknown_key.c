/* Suggests a fix for an unknown key, which may be misspelled or in the wrong section. */
#include "core/conf/internal.h"

#include <string.h>

/* Searches the schema for a section in which the key is valid, and appends its path, such as
 * "services.check". Returns false if there is none. */
static bool find_elsewhere(const struct hm_conf_schema *schema, const char *name,
                           struct hm_buf *path)
{
    size_t size = path->size;
    const struct hm_conf_key *row = hm_conf_row(schema, name);
    if (row && !row->needs) {
        return true;
    }
    HM_EACH(schema->keys, schema->count, key) {
        if (key->child && !key->needs) {
            hm_buf_printf(path, "%s%s", size ? "." : "", key->name);
            if (find_elsewhere(key->child, name, path)) {
                return true;
            }
            path->size = size;
        }
    }
    return false;
}

const char *hm_conf_suggest_key(const struct hm_conf *conf, const struct hm_conf_schema *schema,
                                const char *name, struct hm_buf *text)
{
    const char *best = NULL;
    for (size_t i = 0; i < schema->count; i++) {
        best = hm_text_best_match(name, best, schema->keys[i].name);
    }
    /* Only a node's file has roles. Requests and settings of DNS filters are parsed here, too. */
    bool accepts_modules = schema == conf->schema && hm_conf_row(schema, "roles");
    HM_LOCAL(hm_buf, path);
    if (conf->is_yaml && strcmp(name, "<<") == 0) {
        hm_buf_append_text(text, "YAML merge keys are not supported; write each key explicitly");
    } else if (best) {
        hm_buf_printf(text, "did you mean '%s'?", best);
        return best;
    } else if (find_elsewhere(conf->schema, name, &path)) {
        if (path.size) {
            hm_buf_append_text(text, "it belongs in ");
        } else if (conf->is_yaml) {
            hm_buf_append_text(text, "it belongs at the top level, without indentation");
        } else {
            hm_buf_append_text(text, "it belongs at the top level");
        }
        hm_buf_append(text, path.data, path.size);
    } else if (accepts_modules) {
        hm_buf_append_text(text, "if this is a module's section, add the module to 'roles' or "
                                 "'middlewares'; otherwise remove the key");
    } else {
        hm_buf_append_text(text, schema->count ? "valid keys are " : "no keys are allowed here");
        for (size_t i = 0; i < schema->count; i++) {
            hm_buf_printf(text, "%s%s", i ? ", " : "", schema->keys[i].name);
        }
        if (hm_conf_has_plugin_keys(conf, schema)) {
            hm_buf_append_text(text, ". To load a custom plugin, set `modules: [DIRECTORY]`");
        }
    }
    return NULL;
}
