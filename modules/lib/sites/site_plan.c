#include "modules/lib/sites/site_plan.h"

#include "core/output/json.h"
#include "modules/lib/sites/site_difference.h"

static bool is_declared_site(const struct hm_site_entry *entry)
{
    return entry && entry->listed.source == HM_SITE_SOURCE_DECLARED &&
           entry->listed.target.size == 0;
}

/* ---- the scope of a token ---- */

static bool check_subject(const struct hm_site_policy *policy, struct hm_bytes subject,
                          bool is_vhost, struct hm_buf *why)
{
    char text[HM_DOMAIN_MAX + 1];
    if (!policy->covers || subject.size == 0) {
        return true;
    }
    if (hm_text_copy(subject, text, sizeof text) &&
        policy->covers(policy->context, text, is_vhost)) {
        return true;
    }
    hm_buf_printf(why, "this token cannot modify the %s %.*s; add that name to the token's scopes",
                  is_vhost ? "virtual host" : "service", HM_TEXT(subject));
    return false;
}

/* Returns true if the caller may change all names and services of the site. */
static bool check_scope(const struct hm_site_policy *policy, const struct hm_site_declaration *site,
                        struct hm_buf *why)
{
    return check_subject(policy, site->name, true, why) &&
           check_subject(policy, hm_name_bytes(&site->service), false, why) &&
           !HM_FIND(site->redirects, site->redirects_count, redirect,
                    !check_subject(policy, redirect->name, true, why)) &&
           !HM_FIND(site->exclusive, site->exclusive_count, service,
                    !check_subject(policy, hm_name_bytes(&service->name), false, why)) &&
           !HM_FIND(site->routes, site->routes_count, route,
                    !check_subject(policy, hm_name_bytes(&route->service), false, why));
}

static bool check_current_scope(const struct hm_site_policy *policy,
                                const struct hm_site_inventory *inventory, struct hm_bytes name,
                                struct hm_buf *why)
{
    const struct hm_site_entry *entry = hm_site_inventory_find(inventory, name);
    return !entry || check_scope(policy, &entry->listed.site, why);
}

/* Checks the new rules, and the rules that the names have now. */
static bool may_declare(const struct hm_site_policy *policy,
                        const struct hm_site_inventory *inventory,
                        const struct hm_site_declaration *site, struct hm_buf *why)
{
    return check_scope(policy, site, why) &&
           check_current_scope(policy, inventory, site->name, why) &&
           !HM_FIND(site->redirects, site->redirects_count, redirect,
                    !check_current_scope(policy, inventory, redirect->name, why));
}

/* ---- planning ---- */

static enum hm_status add_deletion(struct hm_site_plan *plan, const struct hm_site_entry *entry,
                                   const struct hm_site_policy *policy, struct hm_buf *why)
{
    const struct hm_site_declaration *site = &entry->listed.site;
    if (!policy->is_forced && (hm_site_restricts_clients(site) || site->exclusive_count)) {
        hm_buf_printf(why,
                      "cannot delete %.*s: the site has %s, so the deletion can admit more "
                      "clients. Nothing was changed. To delete the site anyway, use --force",
                      HM_TEXT(site->name),
                      hm_site_restricts_clients(site) ? "an allowlist" : "exclusive services");
        return HM_CONFLICT;
    }
    struct hm_site_change change = {
        .site.name = site->name, .action = HM_SITE_DELETE, .index = entry->listed.index};
    if (!is_declared_site(entry)) {
        change.action = HM_SITE_DELETE_ALLOWLIST;
        change.index = entry->listed.allowlist_index;
    }
    HM_APPEND(plan->changes, plan->count) = change;
    return HM_OK;
}

static enum hm_status prune_sites(struct hm_site_plan *plan,
                                  const struct hm_site_inventory *inventory,
                                  const struct hm_site_file *file,
                                  const struct hm_site_policy *policy, struct hm_buf *why)
{
    HM_AUTO_FREE bool *is_in_file = hm_alloc(inventory->count + 1, sizeof *is_in_file);
    HM_EACH(file->sites, file->count, site) {
        const struct hm_site_entry *entry = hm_site_inventory_find(inventory, site->name);
        if (entry) {
            is_in_file[entry - inventory->entries] = true;
        }
    }
    enum hm_status status = HM_OK;
    for (size_t i = 0; i < inventory->count && status == HM_OK; i++) {
        const struct hm_site_entry *entry = &inventory->entries[i];
        HM_LOCAL(hm_buf, ignored);
        if (!is_in_file[i] && is_declared_site(entry) &&
            check_scope(policy, &entry->listed.site, &ignored)) {
            status = add_deletion(plan, entry, policy, why);
        }
    }
    return status;
}

enum hm_status hm_site_plan_apply(struct hm_site_plan *plan,
                                  const struct hm_site_inventory *inventory,
                                  const struct hm_site_file *file,
                                  const struct hm_site_policy *policy, struct hm_buf *why)
{
    HM_EACH(file->sites, file->count, site) {
        const struct hm_site_entry *entry = hm_site_inventory_find(inventory, site->name);
        if (!may_declare(policy, inventory, site, why)) {
            return HM_DENIED;
        }
        if (is_declared_site(entry) && hm_site_declaration_equal(&entry->listed.site, site)) {
            plan->unchanged_count++;
            continue;
        }
        HM_APPEND(plan->changes, plan->count) = (struct hm_site_change){
            .site = *site, .action = HM_SITE_DECLARE, .index = entry ? entry->listed.index : 0};
    }
    enum hm_status status = HM_OK;
    if (policy->prunes) {
        status = prune_sites(plan, inventory, file, policy, why);
    }
    if (status == HM_OK && plan->count > HM_SITE_CHANGES_MAX) {
        hm_buf_printf(why,
                      "cannot change %zu sites in one commit: the limit is %u. Nothing was "
                      "changed. Apply the changes in several parts",
                      plan->count, HM_SITE_CHANGES_MAX);
        return HM_TOO_LARGE;
    }
    return status;
}

enum hm_status hm_site_plan_delete(struct hm_site_plan *plan,
                                   const struct hm_site_inventory *inventory, struct hm_bytes name,
                                   const struct hm_site_policy *policy, struct hm_buf *why)
{
    const struct hm_site_entry *entry = hm_site_inventory_find(inventory, name);
    if (!entry || (entry->listed.index == 0 && entry->listed.allowlist_index == 0)) {
        hm_buf_printf(why,
                      "cannot delete %.*s: the name has neither a declaration nor a stored "
                      "allowlist. Run `hivemind site list` to see the sites. To remove an "
                      "undeclared site, announce its instances without the virtual host",
                      HM_TEXT(name));
        return HM_NOT_FOUND;
    }
    if (!check_scope(policy, &entry->listed.site, why)) {
        return HM_DENIED;
    }
    if (entry->listed.index && entry->listed.target.size) {
        hm_buf_printf(why,
                      "cannot delete %.*s: the name is a redirect of the site %.*s. Remove the "
                      "name from `redirects`, and apply the file again",
                      HM_TEXT(name), HM_TEXT(entry->listed.target));
        return HM_CONFLICT;
    }
    return add_deletion(plan, entry, policy, why);
}

void hm_site_plan_fini(struct hm_site_plan *plan)
{
    hm_free(plan->changes);
    *plan = (struct hm_site_plan){0};
}

/* ---- services that become public ---- */

static bool is_public_route(const struct hm_site_declaration *site,
                            const struct hm_declared_route *route)
{
    return hm_site_allow_is_public(site->allow) && hm_site_allow_is_public(route->allow);
}

static void note_publication(json_t *services, const struct hm_name *service, bool is_public)
{
    struct hm_name key = hm_name_lower(service);
    if (key.size && (is_public || !json_object_get(services, key.text))) {
        json_object_set_new(services, key.text, json_boolean(is_public));
    }
}

/* `services` maps each published service to true if some site admits all clients to it. */
static void note_publications(json_t *services, const struct hm_site_declaration *site)
{
    note_publication(services, &site->service, hm_site_allow_is_public(site->allow));
    HM_EACH(site->routes, site->routes_count, route) {
        note_publication(services, &route->service, is_public_route(site, route));
    }
}

/* A declared route borrows no allowlist from the other sites of its target. */
static void warn_of_published_services(const struct hm_site_plan *plan,
                                       const struct hm_site_inventory *inventory, json_t *warnings)
{
    json_auto_t *before = json_object();
    HM_EACH(inventory->entries, inventory->count, entry) {
        note_publications(before, &entry->listed.site);
    }
    HM_EACH(plan->changes, plan->count, change) {
        json_auto_t *after = json_object();
        const char *service;
        json_t *is_public;
        note_publications(after, &change->site);
        json_object_foreach(after, service, is_public) {
            if (json_is_true(is_public) && json_is_false(json_object_get(before, service))) {
                json_array_append_new(warnings,
                                      json_sprintf("%.*s admits all clients to the service %s, "
                                                   "which only had sites with an allowlist",
                                                   HM_TEXT(change->site.name), service));
            }
        }
    }
}

/* ---- description ---- */

/* Returns the entry whose rules apply to a name: its own entry, or that of the closest wildcard. */
static const struct hm_site_entry *find_governing_entry(const struct hm_site_inventory *inventory,
                                                        struct hm_bytes name)
{
    const struct hm_site_entry *entry = hm_site_inventory_find(inventory, name);
    HM_LOCAL(hm_buf, wildcard);
    for (size_t cursor = 0; !entry && hm_site_next_wildcard(name, &cursor, &wildcard);) {
        entry = hm_site_inventory_find(inventory, hm_buf_view(&wildcard));
    }
    return entry;
}

static json_t *list_opened_paths(const struct hm_site_change *change,
                                 const struct hm_site_inventory *inventory)
{
    const struct hm_site_entry *entry = find_governing_entry(inventory, change->site.name);
    if (!entry) {
        return json_array();
    }
    struct hm_site_declaration after = change->site;
    if (change->action == HM_SITE_DELETE) {
        after.allow = entry->listed.site.allow; /* the stored allowlist stays */
    } else if (change->action == HM_SITE_DELETE_ALLOWLIST) {
        after.allow = hm_bytes_of_text(HM_ALLOW_ANY);
    }
    return hm_site_list_opened_paths(&entry->listed.site, &after);
}

static const char *name_action(const struct hm_site_change *change,
                               const struct hm_site_entry *entry)
{
    if (change->action == HM_SITE_DELETE) {
        return "delete";
    }
    if (change->action == HM_SITE_DELETE_ALLOWLIST) {
        return "delete_allowlist";
    }
    if (!entry) {
        return "create";
    }
    return entry->listed.source == HM_SITE_SOURCE_DECLARED ? "update" : "declare";
}

static void warn_of_change(const struct hm_site_change *change, const struct hm_site_entry *entry,
                           json_t *opened, json_t *warnings)
{
    struct hm_bytes name = change->site.name;
    const char *effect = change->action == HM_SITE_DECLARE
                             ? "admits more clients than before"
                             : "loses its allowlist, and is open if an instance announces the site";
    json_t *path;
    size_t i;
    json_array_foreach(opened, i, path) {
        json_array_append_new(
            warnings, json_sprintf("%.*s%s %s", HM_TEXT(name), json_string_value(path), effect));
    }
    if (change->action == HM_SITE_DECLARE && entry && !entry->is_complete) {
        json_array_append_new(warnings,
                              json_sprintf("no nginx node has reported the current rules of %.*s, "
                                           "so the difference omits the routes in its tags",
                                           HM_TEXT(name)));
    }
    if (change->action == HM_SITE_DELETE && !hm_site_allow_is_public(entry->listed.site.allow)) {
        json_array_append_new(
            warnings, json_sprintf("%.*s keeps its allowlist until an instance announces another "
                                   "list, or until you delete the name again",
                                   HM_TEXT(name)));
    }
}

/* The entry of an undeclared site omits its redirects, because each name has its own tags. */
static json_t *list_differences(const struct hm_site_change *change,
                                const struct hm_site_entry *entry,
                                const struct hm_site_inventory *inventory)
{
    const struct hm_site_declaration *after =
        change->action == HM_SITE_DECLARE ? &change->site : NULL;
    if (!entry) {
        return hm_site_list_differences(NULL, after);
    }
    struct hm_site_declaration before = entry->listed.site;
    HM_AUTO_FREE struct hm_domain *redirects = NULL;
    if (after && entry->listed.source != HM_SITE_SOURCE_DECLARED) {
        size_t count = 0;
        HM_EACH(after->redirects, after->redirects_count, redirect) {
            const struct hm_site_entry *known = hm_site_inventory_find(inventory, redirect->name);
            if (known && hm_bytes_equal(known->listed.target, before.name) &&
                hm_site_allow_equal(known->listed.site.allow, before.allow)) {
                HM_APPEND(redirects, count) = *redirect;
            }
        }
        before.redirects = redirects;
        before.redirects_count = (uint32_t)count;
    }
    return hm_site_list_differences(&before, after);
}

json_t *hm_site_plan_describe(const struct hm_site_plan *plan,
                              const struct hm_site_inventory *inventory, json_t *warnings)
{
    json_t *list = json_array();
    HM_EACH(plan->changes, plan->count, change) {
        const struct hm_site_entry *entry = hm_site_inventory_find(inventory, change->site.name);
        json_t *opened = list_opened_paths(change, inventory);
        warn_of_change(change, entry, opened, warnings);
        json_array_append_new(
            list, json_pack("{s:o, s:s, s:o, s:o}", "site", hm_json_text(change->site.name),
                            "action", name_action(change, entry), "difference",
                            list_differences(change, entry, inventory), "opens", opened));
    }
    warn_of_published_services(plan, inventory, warnings);
    return list;
}
