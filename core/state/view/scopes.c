#include "core/state/view/scopes.h"

#include <string.h>

bool hm_scope_role(const struct hm_name *scope, struct hm_name *role)
{
    const char *dot = memchr(scope->text, '.', scope->size);
    return dot && (!role || hm_name_set(role, scope->text, (size_t)(dot - scope->text)));
}

const struct hm_scope_rules *hm_scope_find_rules(const struct hm_control_sides *sides,
                                                 const struct hm_name *scope)
{
    static const struct hm_scope_rules unrestricted = {0};
    struct hm_name role;
    if (!hm_scope_role(scope, &role)) {
        return NULL;
    }
    for (size_t i = 0; sides && i < sides->count; i++) {
        const struct hm_scope_rules *rules = sides->items[i].hooks->scopes;
        for (; rules && rules->name; rules++) {
            if (hm_name_is(scope, rules->name)) {
                return rules;
            }
        }
    }
    return hm_name_is(&role, "control") ? &unrestricted : NULL;
}

void hm_scope_stamp_limits(const struct hm_control_sides *sides, struct hm_request_write *write,
                           struct hm_arena *arena)
{
    write->limits = hm_arena_alloc(arena, write->changes_count, sizeof *write->limits);
    write->limits_count = 0;
    HM_EACH(write->changes, write->changes_count, change) {
        if (!hm_scope_role(&change->scope, NULL) ||
            HM_FIND(write->limits, write->limits_count, limit,
                    hm_name_equal(&limit->scope, &change->scope))) {
            continue;
        }
        const struct hm_scope_rules *rules = hm_scope_find_rules(sides, &change->scope);
        write->limits[write->limits_count++] = (struct hm_scope_limit){
            .scope = change->scope,
            .records_max = rules ? rules->records_max : HM_UNDECLARED_RECORDS_MAX,
            .is_bulk = !rules || rules->is_bulk,
            .is_undeclared = !rules};
    }
}
