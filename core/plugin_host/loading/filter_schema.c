#include "core/plugin_host/loading/filter_schema.h"

#include <string.h>

/* Copies a schema, with room for `extra_count` further keys. `*keys` receives the keys of the copy.
 */
static struct hm_conf_schema *copy_schema(const struct hm_conf_schema *schema, size_t extra_count,
                                          struct hm_arena *arena, struct hm_conf_key **keys)
{
    struct hm_conf_schema *copy = hm_arena_alloc(arena, 1, sizeof *copy);
    *keys = hm_arena_alloc(arena, schema->count + extra_count, sizeof **keys);
    memcpy(*keys, schema->keys, schema->count * sizeof **keys);
    *copy = *schema;
    copy->keys = *keys;
    return copy;
}

/* Returns a copy of `schema` in which `key`, one of its keys, has the schema `child`. */
static const struct hm_conf_schema *replace_child(const struct hm_conf_schema *schema,
                                                  const struct hm_conf_key *key,
                                                  const struct hm_conf_schema *child,
                                                  struct hm_arena *arena)
{
    struct hm_conf_key *keys;
    const struct hm_conf_schema *copy = copy_schema(schema, 0, arena, &keys);
    keys[key - schema->keys].child = child;
    return copy;
}

static const struct hm_conf_schema *add_filter_keys(const struct hm_conf_schema *bundled,
                                                    const struct hm_loader *loader,
                                                    struct hm_arena *arena)
{
    HM_AUTO(hm_module_names_fini) struct hm_module_names names = hm_loader_names(loader);
    struct hm_conf_key *keys;
    struct hm_conf_schema *all = copy_schema(bundled, names.count, arena, &keys);
    HM_EACH(names.items, names.count, name) {
        struct hm_conf_plugin filter = {0};
        if (hm_conf_may_name_plugin(all, *name) &&
            hm_loader_find_dns_filter(loader, *name, &filter) && filter.schema) {
            keys[all->count++] =
                hm_conf_plugin_key(bundled, hm_arena_text(arena, *name, strlen(*name)), &filter);
        }
        hm_buf_fini(&filter.file);
    }
    return all;
}

const struct hm_conf_schema *hm_filter_schema_extend(const struct hm_conf_schema *root,
                                                     const struct hm_loader *loader,
                                                     struct hm_arena *arena)
{
    const struct hm_conf_key *dns = hm_conf_row(root, HM_ROLE_DNS);
    const struct hm_conf_key *filters = dns ? hm_conf_row(dns->child, "filters") : NULL;
    if (!filters) {
        return root;
    }
    const struct hm_conf_schema *item = add_filter_keys(filters->child, loader, arena);
    return replace_child(root, dns, replace_child(dns->child, filters, item, arena), arena);
}
