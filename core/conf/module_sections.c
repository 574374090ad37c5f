/* The schema of the whole configuration: the node's own keys and those of its modules. */
#include "core/conf/parser.h"

#include <string.h>

static size_t add_extension(struct hm_conf_key *keys, size_t count,
                            const struct hm_conf_extension *part)
{
    const struct hm_conf_key section = {
        .name = part->section,
        .type = HM_CONF_MAP,
        .child = part->schema,
        .help = part->schema->help,
    };
    const struct hm_conf_key *rows = part->section ? &section : part->schema->keys;
    size_t row_count = part->section ? 1 : part->schema->count;
    for (size_t i = 0; i < row_count; i++) {
        if (!hm_conf_row(&(struct hm_conf_schema){keys, count, NULL}, rows[i].name)) {
            keys[count] = rows[i];
            keys[count++].needs = part->loaded ? NULL : part->module;
        }
    }
    return count;
}

const struct hm_conf_schema *hm_conf_compose(struct hm_arena *arena,
                                             const struct hm_conf_schema *root,
                                             const struct hm_conf_extension *parts, size_t count)
{
    size_t room = root->count + HM_SUM(parts, count, part, part->section ? 1 : part->schema->count);
    struct hm_conf_key *keys = hm_arena_alloc(arena, room, sizeof *keys);
    memcpy(keys, root->keys, root->count * sizeof *keys);
    size_t used = root->count;
    for (size_t i = 0; i < count; i++) {
        used = add_extension(keys, used, &parts[i]);
    }
    struct hm_conf_schema *composed = hm_arena_alloc(arena, 1, sizeof *composed);
    *composed = (struct hm_conf_schema){.keys = keys, .count = used, .help = root->help};
    return composed;
}
