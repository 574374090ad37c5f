#include "modules/sites/files/guard_support.h"

#include "core/state/membership/feature_hold.h"
#include "core/wire/feature.h"

#include <hivemind/sites.h>

static constexpr size_t NAMED_NODES_MAX = 16;

bool hm_guard_support_write_warning(struct hm_member *const *members, size_t count,
                                    struct hm_buf *out)
{
    HM_LOCAL(hm_buf, names);
    size_t found = 0;
    HM_EACH(members, count, member) {
        if (!hm_member_has_role(*member, HM_NGINX_ROLE) ||
            hm_member_supported_level(*member) >= HM_FEATURE_3_0) {
            continue;
        }
        if (found < NAMED_NODES_MAX) {
            hm_buf_printf(&names, "%s%s", found ? ", " : "", (*member)->name.text);
        }
        found++;
    }
    if (found == 0) {
        return false;
    }
    if (found > NAMED_NODES_MAX) {
        hm_buf_printf(&names, " and %zu more", found - NAMED_NODES_MAX);
    }
    hm_buf_printf(out,
                  "nginx nodes that run an older release do not enforce guards: %s. They serve "
                  "every path of an undeclared name to all clients. Upgrade those nodes, or "
                  "declare each such name with its restrictions",
                  hm_buf_text(&names));
    return true;
}

struct hm_message hm_guard_support_make_query()
{
    return HM_MSG(members_query, .role = hm_name_of(HM_NGINX_ROLE), .all = true);
}

void hm_guard_support_read_members(const struct hm_members_reply *reply, struct hm_buf *out)
{
    if (!reply || reply->status != HM_OK) {
        hm_buf_append_text(out, "cannot list the nginx nodes; older releases enforce no guards");
        return;
    }
    HM_AUTO_FREE struct hm_member **members = nullptr;
    size_t count = 0;
    HM_EACH(reply->members, reply->members_count, view) {
        HM_APPEND(members, count) = &view->member;
    }
    (void)hm_guard_support_write_warning(members, count, out);
}

bool hm_guard_support_is_needed(const struct hm_name_rules *rules, const json_t *guards)
{
    return hm_name_rules_guards(rules, guards).size > 0 || hm_name_rules_refuse_public_peers(rules);
}

static bool needs_support(const struct hm_site_inventory *inventory,
                          const struct hm_listed_site *entry, const json_t *guards)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_name_rules rules = hm_site_inventory_rules(inventory, entry, &arena);
    return hm_guard_support_is_needed(&rules, guards);
}

bool hm_guard_support_is_needed_by_any(const struct hm_site_inventory *inventory)
{
    json_auto_t *guards = hm_site_inventory_list_guards(inventory);
    return HM_FIND(inventory->entries, inventory->count, entry,
                   needs_support(inventory, entry, guards)) != nullptr;
}

void hm_guard_support_add_warning(const struct hm_site_inventory *inventory, const char *warning,
                                  json_t *sites)
{
    json_auto_t *guards = hm_site_inventory_list_guards(inventory);
    json_auto_t *text = json_string(warning);
    for (size_t i = 0; i < inventory->count; i++) {
        if (needs_support(inventory, &inventory->entries[i], guards)) {
            json_object_set(json_array_get(sites, i), "guard_warning", text);
        }
    }
}
