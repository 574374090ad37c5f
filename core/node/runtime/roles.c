/* The roles that this node's modules depend on. */
#include "core/node/runtime/roles.h"

#include <string.h>

/* Returns role number `at` from the modules' `bootstraps` lists and, if `required`, their
 * `requires` lists. A role can appear twice. Returns NULL past the end. */
static const char *role_at(const struct hm_node *node, size_t at, bool required)
{
    for (size_t i = 0; i < node->config.module_count; i++) {
        const struct hm_module *module = node->modules[i].module;
        const char *const *lists[] = {module->tracked_roles,
                                      required ? module->required_roles : NULL};
        for (size_t j = 0; j < HM_COUNT(lists); j++) {
            for (const char *const *role = lists[j]; role && *role; role++) {
                if (at-- == 0) {
                    return *role;
                }
            }
        }
    }
    return NULL;
}

const char *hm_roles_next_bootstrap(const struct hm_node *node, size_t *cursor)
{
    const char *role;
    size_t first; /* index of the role's first occurrence, to skip duplicates */
    do {
        role = role_at(node, (*cursor)++, false);
        first = 0;
        while (role && strcmp(role_at(node, first, false), role) != 0) {
            first++;
        }
    } while (role && first + 1 < *cursor);
    return role;
}

const char *hm_roles_next_wanted(const struct hm_node *node, size_t *cursor)
{
    size_t at = (*cursor)++;
    size_t own = node->is_consumer ? 2 : 1;
    if (at == 0) {
        return "control";
    }
    if (at < own) {
        return HM_ROLE_HOST;
    }
    return role_at(node, at - own, true);
}

bool hm_roles_all_serve(const struct hm_node *node)
{
    return !HM_FIND(node->modules, node->config.module_count, ctx,
                    ctx->module->is_serving && !ctx->module->is_serving(ctx));
}
