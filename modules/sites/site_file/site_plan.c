#include "modules/sites/site_file/site_plan.h"

#include "core/plugin_host/output/json.h"
#include "modules/lib/output/site_difference.h"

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
    const struct hm_name service = hm_site_shown_service(&site->service);
    return check_subject(policy, site->name, true, why) &&
           check_subject(policy, hm_name_bytes(&service), false, why) &&
           check_subject(policy, hm_name_bytes(&site->options.login.service), false, why) &&
           !HM_FIND(site->redirects, site->redirects_count, redirect,
                    !check_subject(policy, redirect->name, true, why)) &&
           !HM_FIND(site->routes, site->routes_count, route,
                    !check_subject(policy, hm_name_bytes(&route->service), false, why) ||
                        !check_subject(policy, hm_name_bytes(&route->options.login.service), false,
                                       why));
}

static bool check_current_scope(const struct hm_site_policy *policy,
                                const struct hm_site_inventory *inventory, struct hm_bytes name,
                                struct hm_buf *why)
{
    const struct hm_listed_site *entry =
        inventory ? hm_site_inventory_find(inventory, name) : nullptr;
    return !entry || check_scope(policy, &entry->site, why);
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

/* Returns the rule that nginx keeps for a name, or nullptr if nginx follows the cluster. */
static const struct hm_listed_site *find_kept(const struct hm_site_plan *plan, struct hm_bytes name)
{
    return plan->kept ? hm_site_inventory_find(plan->kept, name) : nullptr;
}

static bool has_declaration(const struct hm_listed_site *entry,
                            const struct hm_site_declaration *site)
{
    return hm_listed_site_is_declared(entry) && hm_site_declaration_equal(&entry->site, site);
}

static void decide_name(struct hm_site_plan *plan, struct hm_bytes name)
{
    if (plan->kept) {
        hm_buf_printf(&plan->decided, "%.*s\n", HM_TEXT(name));
    }
}

static void add_declaration(struct hm_site_plan *plan, const struct hm_listed_site *entry,
                            const struct hm_site_declaration *site)
{
    const struct hm_site_change change = {
        .site = *site, .action = HM_SITE_DECLARE, .index = entry ? entry->index : 0};
    const struct hm_listed_site *kept = find_kept(plan, site->name);
    if (!has_declaration(entry, site)) {
        HM_APPEND(plan->changes, plan->count) = change;
    } else if (kept && !has_declaration(kept, site)) {
        HM_APPEND(plan->kept_changes, plan->kept_count) = change;
    } else {
        plan->unchanged_count++;
    }
    decide_name(plan, site->name);
    HM_EACH(site->redirects, site->redirects_count, redirect) {
        decide_name(plan, redirect->name);
    }
}

/* Deletes a site that the cluster does not declare. */
static void add_kept_deletion(struct hm_site_plan *plan, struct hm_bytes name)
{
    HM_APPEND(plan->kept_changes, plan->kept_count) =
        (struct hm_site_change){.site.name = name, .action = HM_SITE_DELETE};
    decide_name(plan, name);
}

/* Deletes a declared site, or releases an undeclared name that has no instance. */
static void add_deletion(struct hm_site_plan *plan, const struct hm_listed_site *entry)
{
    HM_APPEND(plan->changes, plan->count) = (struct hm_site_change){
        .site.name = entry->site.name,
        .action = hm_listed_site_is_declared(entry) ? HM_SITE_DELETE : HM_SITE_RELEASE,
        .index = entry->index};
    decide_name(plan, entry->site.name);
}

static bool has_name(const struct hm_site_declaration *site, struct hm_bytes name)
{
    return hm_bytes_equal(site->name, name) ||
           HM_FIND(site->redirects, site->redirects_count, redirect,
                   hm_bytes_equal(redirect->name, name));
}

/* Deletes each restored site whose name is a redirect both on nginx and in `site`. A deletion by
 * a command of its own would interrupt the redirect. */
static void delete_renamed_sites(struct hm_site_plan *plan,
                                 const struct hm_site_inventory *inventory,
                                 const struct hm_site_file *file,
                                 const struct hm_site_declaration *site)
{
    HM_EACH(site->redirects, site->redirects_count, redirect) {
        const struct hm_listed_site *kept = find_kept(plan, redirect->name);
        if (!kept || !hm_bytes_equal(kept->target, site->name)) {
            continue;
        }
        const struct hm_listed_site *entry = hm_site_inventory_find(inventory, redirect->name);
        if (hm_listed_site_is_declared(entry) &&
            !HM_FIND(file->sites, file->count, other,
                     hm_bytes_equal(other->name, redirect->name))) {
            add_deletion(plan, entry);
        }
    }
}

static void prune_kept_sites(struct hm_site_plan *plan, const struct hm_site_inventory *inventory,
                             const struct hm_site_file *file, const struct hm_site_policy *policy)
{
    HM_EACH(plan->kept->entries, plan->kept->count, kept) {
        HM_LOCAL(hm_buf, ignored);
        const struct hm_bytes name = kept->site.name;
        const struct hm_listed_site *entry = hm_site_inventory_find(inventory, name);
        if (!hm_listed_site_is_declared(kept) || hm_listed_site_is_declared(entry) ||
            HM_FIND(file->sites, file->count, site, has_name(site, name))) {
            continue;
        }
        if (check_scope(policy, &kept->site, &ignored) &&
            check_current_scope(policy, inventory, name, &ignored)) {
            add_kept_deletion(plan, name);
        }
    }
}

static void prune_sites(struct hm_site_plan *plan, const struct hm_site_inventory *inventory,
                        const struct hm_site_file *file, const struct hm_site_policy *policy)
{
    HM_AUTO_FREE bool *is_in_file = hm_alloc(inventory->count + 1, sizeof *is_in_file);
    HM_EACH(file->sites, file->count, site) {
        const struct hm_listed_site *entry = hm_site_inventory_find(inventory, site->name);
        if (entry) {
            is_in_file[entry - inventory->entries] = true;
        }
    }
    for (size_t i = 0; i < inventory->count; i++) {
        const struct hm_listed_site *entry = &inventory->entries[i];
        HM_LOCAL(hm_buf, ignored);
        if (!is_in_file[i] && hm_listed_site_is_declared(entry) &&
            check_scope(policy, &entry->site, &ignored) &&
            check_current_scope(policy, plan->kept, entry->site.name, &ignored)) {
            add_deletion(plan, entry);
        }
    }
    if (plan->kept) {
        prune_kept_sites(plan, inventory, file, policy);
    }
}

enum hm_status hm_site_plan_apply(struct hm_site_plan *plan,
                                  const struct hm_site_inventory *inventory,
                                  const struct hm_site_file *file,
                                  const struct hm_site_policy *policy, struct hm_buf *why)
{
    HM_EACH(file->sites, file->count, site) {
        const struct hm_listed_site *entry = hm_site_inventory_find(inventory, site->name);
        if (!may_declare(policy, inventory, site, why) ||
            !may_declare(policy, plan->kept, site, why)) {
            return HM_DENIED;
        }
        add_declaration(plan, entry, site);
        if (!policy->prunes) {
            delete_renamed_sites(plan, inventory, file, site);
        }
    }
    if (policy->prunes) {
        prune_sites(plan, inventory, file, policy);
    }
    if (plan->count > HM_SITE_CHANGES_MAX) {
        hm_buf_printf(why,
                      "cannot change %zu sites in one commit: the limit is %u. Nothing was "
                      "changed. Apply the changes in several parts",
                      plan->count, HM_SITE_CHANGES_MAX);
        return HM_TOO_LARGE;
    }
    return HM_OK;
}

enum hm_status hm_site_plan_delete(struct hm_site_plan *plan,
                                   const struct hm_site_inventory *inventory, struct hm_bytes name,
                                   const struct hm_site_policy *policy, struct hm_buf *why)
{
    const struct hm_listed_site *entry = hm_site_inventory_find(inventory, name);
    const struct hm_listed_site *kept = find_kept(plan, name);
    const bool is_undeclared = !entry || entry->source == HM_SITE_SOURCE_ANNOUNCED;
    if (is_undeclared && !plan->kept) {
        hm_buf_printf(why,
                      "cannot delete %.*s: the name is not declared. "
                      "Run `hivemind site list` to see the sites. To remove an "
                      "undeclared site, announce its instances without the virtual host",
                      HM_TEXT(name));
        return HM_NOT_FOUND;
    }
    if (!check_subject(policy, name, true, why) ||
        !check_current_scope(policy, inventory, name, why) ||
        !check_current_scope(policy, plan->kept, name, why)) {
        return HM_DENIED;
    }
    if (hm_listed_site_is_declared(kept) && is_undeclared) {
        add_kept_deletion(plan, name);
        return HM_OK;
    }
    if (is_undeclared) {
        entry = kept;
    }
    if (entry && entry->target.size) {
        hm_buf_printf(why,
                      "cannot delete %.*s: the name is a redirect of the site %.*s. Remove the "
                      "name from `redirects`, and apply the file again",
                      HM_TEXT(name), HM_TEXT(entry->target));
        return HM_CONFLICT;
    }
    if (is_undeclared) {
        decide_name(plan, name); /* an nginx node that is switched off may keep the site */
    } else {
        add_deletion(plan, entry);
    }
    return HM_OK;
}

void hm_site_plan_fini(struct hm_site_plan *plan)
{
    hm_free(plan->changes);
    hm_free(plan->kept_changes);
    hm_buf_fini(&plan->decided);
    *plan = (struct hm_site_plan){0};
}

/* ---- description ---- */

static const char *name_action(const struct hm_site_change *change,
                               const struct hm_listed_site *entry)
{
    if (change->action != HM_SITE_DECLARE) {
        return change->action == HM_SITE_DELETE ? "delete" : "release";
    }
    if (!entry) {
        return "create";
    }
    return entry->source == HM_SITE_SOURCE_DECLARED ? "update" : "declare";
}

/* Returns what a change replaces: the rule that nginx keeps, unless only the cluster changes. */
static const struct hm_listed_site *find_replaced(const struct hm_site_plan *plan,
                                                  const struct hm_site_inventory *inventory,
                                                  const struct hm_site_change *change)
{
    const struct hm_listed_site *kept = find_kept(plan, change->site.name);
    const bool changes_nginx = change->action == HM_SITE_DECLARE
                                   ? !has_declaration(kept, &change->site)
                                   : hm_listed_site_is_declared(kept);
    if (!kept || !changes_nginx) {
        return hm_site_inventory_find(inventory, change->site.name);
    }
    return kept->source == HM_SITE_SOURCE_DECLARED ? kept : nullptr;
}

static json_t *describe_change(const struct hm_site_plan *plan,
                               const struct hm_site_inventory *inventory,
                               const struct hm_site_change *change)
{
    const struct hm_listed_site *entry = find_replaced(plan, inventory, change);
    json_t *difference =
        hm_site_list_differences(hm_listed_site_is_declared(entry) ? &entry->site : NULL,
                                 change->action == HM_SITE_DECLARE ? &change->site : NULL);
    return json_pack("{s:o, s:s, s:o, s:[]}", "site", hm_json_text(change->site.name), "action",
                     name_action(change, entry), "difference", difference, "opens");
}

json_t *hm_site_plan_describe(const struct hm_site_plan *plan,
                              const struct hm_site_inventory *inventory)
{
    json_t *list = json_array();
    HM_EACH(plan->changes, plan->count, change) {
        json_array_append_new(list, describe_change(plan, inventory, change));
    }
    HM_EACH(plan->kept_changes, plan->kept_count, change) {
        json_array_append_new(list, describe_change(plan, inventory, change));
    }
    return list;
}
