#include "modules/sites/declared/site_comparison.h"

#include "core/service/refusals.h"
#include "modules/sites/declared/page_comparison.h"

#define ROOT hm_bytes_of_text("/")

static bool is_declared(const struct hm_name_rules *rules)
{
    return rules && rules->traits & HM_SITE_DECLARED;
}

static bool is_redirect(const struct hm_name_rules *rules)
{
    return rules && rules->target.size;
}

/* ---- instances ---- */

/* Rule 6 takes precedence over rule 2, whose cure would give a preview the production instances. */
static void explain_absence(const struct hm_compared_sites *sites, struct hm_site_effect *effect)
{
    const struct hm_name_rules *rules = effect->after.rules;
    const struct hm_name *name = effect->vacant_service;
    bool is_login = name != effect->after.path.service;
    const struct hm_compared_service *service =
        hm_text_map_find(&sites->services, hm_name_bytes(name));
    const struct hm_destination destination =
        is_login ? hm_destination_of_route(rules->traits) : hm_name_rules_destination(rules, name);
    for (size_t i = 0; service && i < service->groups.count; i++) {
        const struct hm_compared_group *group = service->groups.entries[i].value;
        struct hm_instance_scope scope = group->scopes[HM_AFTER];
        unsigned missing = scope.required & ~destination.traits;
        if (group->tally.count == 0) {
            return;
        }
        scope.required = 0;
        bool is_candidate = hm_instance_serves(&scope, &destination);
        if (is_candidate && missing & HM_SITE_RESTRICTED) {
            effect->vacancy = HM_SITE_VACANCY_INTERNAL;
            return;
        }
        if (is_candidate) {
            effect->vacancy = HM_SITE_VACANCY_UNDECLARED;
        } else if (effect->vacancy != HM_SITE_VACANCY_UNDECLARED) {
            effect->vacancy = HM_SITE_VACANCY_VHOSTS;
            effect->listed_name = scope.vhosts[0].name;
        }
    }
}

/* Returns the name that receives the clients of `name`. */
static const struct hm_compared_name *follow_redirect(struct hm_compared_sites *sites,
                                                      const struct hm_compared_name *name,
                                                      enum hm_compared_side side)
{
    const struct hm_name_rules *rules = name->rules[side];
    return is_redirect(rules) ? hm_compared_sites_name(sites, rules->target) : name;
}

/* Returns true for "/", and for the prefix of a route to another service. */
static bool introduces_service(const struct hm_site_location *location)
{
    const struct hm_declared_route *route = location->path.route;
    if (!route) {
        return hm_text_is(location->path.path, "/");
    }
    return route->prefix.size == location->path.path.size &&
           !hm_name_equal(&route->service, &location->rules->site.service);
}

/* A path is as ready as the worse of its service and its login service. */
static enum hm_readiness rate_path(struct hm_compared_sites *sites, enum hm_compared_side side,
                                   const struct hm_site_location *location)
{
    if (location->rules && hm_site_only_redirects(&location->rules->site)) {
        return HM_READINESS_SERVING;
    }
    enum hm_readiness login = hm_compared_sites_rate_login(sites, side, location);
    return hm_min(location->instances.readiness, login);
}

static void report_vacancy(struct hm_compared_sites *sites, enum hm_site_effect_kind kind,
                           const struct hm_compared_name *name,
                           const struct hm_site_location *after, enum hm_readiness readiness)
{
    struct hm_site_effect *effect = hm_compared_sites_report(sites, kind, name, after->path.path);
    if (!effect) {
        return;
    }
    effect->after = *after;
    effect->vacant_service = after->instances.readiness == readiness
                                 ? after->path.service
                                 : &after->path.audience.login->service;
    if (name->has_ended) {
        effect->vacancy = HM_SITE_VACANCY_INTERNAL;
    } else if (readiness == HM_READINESS_DOUBTFUL) {
        effect->vacancy = HM_SITE_VACANCY_DOUBTFUL;
    } else if (readiness == HM_READINESS_STARTING) {
        effect->vacancy = HM_SITE_VACANCY_STARTING;
    } else if (readiness == HM_READINESS_STOPPED) {
        const struct hm_compared_service *service =
            hm_text_map_find(&sites->services, hm_name_bytes(effect->vacant_service));
        effect->vacancy =
            service && service->has_unlisted ? HM_SITE_VACANCY_UNLISTED : HM_SITE_VACANCY_STOPPED;
    } else {
        explain_absence(sites, effect);
    }
}

static enum hm_loss_target target_of(const struct hm_compared_name *name, struct hm_bytes path)
{
    if (!hm_text_is(path, "/")) {
        return HM_TARGET_ROUTE;
    }
    return is_declared(name->rules[HM_AFTER]) ? HM_TARGET_DECLARED_SITE : HM_TARGET_UNDECLARED_SITE;
}

/* Reports an outage, or else a warning, if no instance takes the clients of "/" or of the prefix of
 * a route. */
static void check_instances(struct hm_compared_sites *sites, const struct hm_compared_name *name,
                            struct hm_bytes path)
{
    const struct hm_site_location before =
        hm_compared_sites_locate(sites, follow_redirect(sites, name, HM_BEFORE), HM_BEFORE, path);
    const struct hm_site_location after =
        hm_compared_sites_locate(sites, follow_redirect(sites, name, HM_AFTER), HM_AFTER, path);
    const enum hm_readiness readiness = rate_path(sites, HM_AFTER, &after);
    if (readiness == HM_READINESS_SERVING) {
        return;
    }
    bool has_existed =
        before.rules && (hm_text_is(path, "/") || hm_site_route_at(&before.rules->site, path));
    const enum hm_readiness old_readiness =
        has_existed ? rate_path(sites, HM_BEFORE, &before) : HM_READINESS_ABSENT;
    if (readiness < old_readiness) {
        /* A pipeline must not fail because it is faster than the first health check, and a check
         * can be wrong. */
        const struct hm_loss loss = {.target = target_of(name, path),
                                     .codes = hm_readiness_loss_codes(old_readiness, readiness)};
        bool is_outage = hm_loss_refuses(HM_REVIEWED_SITE_CHANGE, &loss);
        report_vacancy(sites, is_outage ? HM_SITE_EFFECT_OUTAGE : HM_SITE_EFFECT_NO_INSTANCE, name,
                       &after, readiness);
        return;
    }
    /* An edit during a drain changes nothing, but a missing service may be a typing error. */
    bool is_unchanged = readiness == old_readiness && readiness != HM_READINESS_ABSENT;
    if (is_unchanged || readiness == HM_READINESS_DOUBTFUL) {
        return;
    }
    bool selects_service = after.instances.readiness == readiness
                               ? introduces_service(&after)
                               : hm_site_states_login(&after.rules->site, path);
    /* Unless the path gets worse, the warning about its parent or its target suffices. */
    if (hm_name_rules_declare_pages(name->rules[HM_AFTER]) && selects_service) {
        report_vacancy(sites, HM_SITE_EFFECT_NO_INSTANCE, name, &after, readiness);
    }
}

/* Warns if the prefix of a removed route falls to a service that is less ready. */
static void check_removed_route(struct hm_compared_sites *sites,
                                const struct hm_compared_name *name, struct hm_bytes prefix)
{
    const struct hm_site_location before = hm_compared_sites_locate(sites, name, HM_BEFORE, prefix);
    const struct hm_site_location after =
        hm_compared_sites_locate(sites, follow_redirect(sites, name, HM_AFTER), HM_AFTER, prefix);
    const enum hm_readiness readiness = rate_path(sites, HM_AFTER, &after);
    if (!after.path.is_redirected && readiness < rate_path(sites, HM_BEFORE, &before)) {
        report_vacancy(sites, HM_SITE_EFFECT_NO_INSTANCE, name, &after, readiness);
    }
}

static void check_availability(struct hm_compared_sites *sites, const struct hm_compared_name *name)
{
    const struct hm_name_rules *before = name->rules[HM_BEFORE], *after = name->rules[HM_AFTER];
    bool is_removed = !after || (is_declared(before) && !is_declared(after));
    bool keeps_redirect =
        is_redirect(before) && is_redirect(after) && hm_bytes_equal(before->target, after->target);
    if (is_removed || keeps_redirect) { /* the target of the redirect has its own report */
        return;
    }
    const struct hm_name_rules *served = follow_redirect(sites, name, HM_AFTER)->rules[HM_AFTER];
    if (!served) {
        return;
    }
    check_instances(sites, name, ROOT);
    HM_EACH(served->site.routes, served->site.routes_count, route) {
        if (route->redirect.size == 0) {
            check_instances(sites, name, route->prefix);
        }
    }
    for (size_t i = 0; before && i < before->site.routes_count; i++) {
        const struct hm_declared_route *old = &before->site.routes[i];
        if (old->service.size && !hm_site_route_at(&served->site, old->prefix)) {
            check_removed_route(sites, name, old->prefix);
        }
    }
}

/* ---- differences ---- */

static bool has_same_backend(const struct hm_site_location *a, const struct hm_site_location *b)
{
    if (is_redirect(a->rules) || is_redirect(b->rules)) {
        return hm_bytes_equal(a->rules->target, b->rules->target);
    }
    if (a->path.is_redirected || b->path.is_redirected) {
        return hm_bytes_equal(hm_site_find_redirect(&a->rules->site, a->path.path).target,
                              hm_site_find_redirect(&b->rules->site, b->path.path).target);
    }
    return hm_site_paths_share_page(&a->path, &b->path) && a->instances.count == b->instances.count;
}

/* Returns true if a list of users has only lost users, or has new passwords. */
static bool keeps_users(struct hm_compared_sites *sites, const struct hm_audience *before,
                        const struct hm_audience *after)
{
    if (hm_site_login_kind(before->login) != HM_LOGIN_USERS ||
        hm_site_login_kind(after->login) != HM_LOGIN_USERS) {
        return false;
    }
    struct hm_bytes rest = after->login->users;
    for (struct hm_site_user user; hm_site_text_next_entry(&rest, &user.name, &user.digest);) {
        if (hm_site_login_find_digest(before->login, user.name).size == 0) {
            return false;
        }
    }
    return hm_audience_includes_by(&sites->lists, before, after, HM_RESTRICTION_ALLOW);
}

static void compare_path(struct hm_compared_sites *sites, const struct hm_compared_name *name,
                         struct hm_bytes path, struct hm_text_map *opened)
{
    if (!name->rules[HM_BEFORE] || !name->rules[HM_AFTER]) {
        (void)hm_compared_sites_report(sites, HM_SITE_EFFECT_CHANGED, name, path);
        return;
    }
    const struct hm_site_location before = hm_compared_sites_locate(sites, name, HM_BEFORE, path);
    struct hm_site_location after = hm_compared_sites_locate(sites, name, HM_AFTER, path);
    if (before.rules->source.size) { /* hm_guard_review compares guards with guards */
        hm_compared_sites_apply_guards(sites, HM_AFTER, &after);
    }
    bool opens = !hm_compared_sites_includes(sites, &before, &after);
    if (opens || !has_same_backend(&before, &after) ||
        !hm_compared_sites_includes(sites, &after, &before)) {
        (void)hm_compared_sites_report(sites, HM_SITE_EFFECT_CHANGED, name, path);
    }
    if (opens && !is_redirect(after.rules) && !hm_site_only_redirects(&after.rules->site) &&
        !keeps_users(sites, &before.path.audience, &after.path.audience) &&
        hm_path_set_add(opened, name, path, &sites->effects->arena)) {
        (void)hm_compared_sites_report(sites, HM_SITE_EFFECT_OPENED, name, path);
    }
}

static void compare_paths(struct hm_compared_sites *sites, const struct hm_compared_name *name,
                          struct hm_text_map *opened)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_text_map, compared);
    HM_LOCAL(hm_buf, text);
    for (enum hm_compared_side side = HM_BEFORE; side < HM_SIDES; side++) {
        const struct hm_name_rules *rules = name->rules[side];
        for (size_t cursor = 0; rules && !hm_compared_sites_is_exhausted(sites) &&
                                hm_site_next_path(&rules->site, &cursor, &text);) {
            struct hm_bytes path = hm_buf_view(&text);
            if (!hm_site_route_at(&rules->site, path)) {
                const struct hm_site_location alias =
                    hm_compared_sites_locate(sites, name, side, path);
                if (!hm_compared_sites_is_boundary(sites, &alias)) {
                    continue;
                }
            }
            if (hm_path_set_add(&compared, name, path, &arena)) {
                compare_path(sites, name, path, opened);
            }
        }
    }
}

/* Beyond the limit, differences are only counted, and alike new names have the same number. */
static void list_differences(struct hm_compared_sites *sites, size_t subject_count,
                             struct hm_text_map *opened)
{
    size_t *total = &sites->effects->totals[HM_SITE_EFFECT_CHANGED];
    size_t last_count = 0;
    for (size_t i = 0; i < subject_count; i++) {
        const struct hm_compared_name *subject = sites->names.entries[i].value;
        const size_t before = *total;
        hm_compared_sites_set_subject(sites, subject);
        if (before >= HM_SITE_DIFFERENCES_MAX &&
            hm_compared_names_are_new_and_alike(sites->names.entries[i - 1].value, subject)) {
            *total += last_count;
        } else {
            compare_paths(sites, subject, opened);
            last_count = *total - before;
        }
    }
}

/* ---- restrictions that end ---- */

/* Finds a path at which `target` admits more clients than the former site `name` has admitted.
 * Returns false if there is none. */
static bool find_wider_path(struct hm_compared_sites *sites, const struct hm_compared_name *name,
                            const struct hm_compared_name *target, struct hm_buf *path)
{
    const struct hm_name_rules *sources[] = {name->rules[HM_BEFORE], target->rules[HM_AFTER]};
    HM_EACH(sources, HM_COUNT(sources), rules) {
        for (size_t cursor = 0; !hm_compared_sites_is_exhausted(sites) &&
                                hm_site_next_path(&(*rules)->site, &cursor, path);) {
            const struct hm_site_location before =
                hm_compared_sites_locate(sites, name, HM_BEFORE, hm_buf_view(path));
            const struct hm_site_location after =
                hm_compared_sites_locate(sites, target, HM_AFTER, hm_buf_view(path));
            if (!hm_compared_sites_includes(sites, &before, &after)) {
                return true;
            }
        }
    }
    return false;
}

/* A restricted site may only be renamed: its name then redirects to a site that is as restricted.
 * A wildcard cannot be renamed, because the names below it would lose its routes. */
static void check_deletion(struct hm_compared_sites *sites, const struct hm_compared_name *name)
{
    HM_LOCAL(hm_buf, wider);
    if (!hm_compared_name_loses_allowlist(name)) {
        return;
    }
    const struct hm_compared_name *target = follow_redirect(sites, name, HM_AFTER);
    bool is_wildcard = hm_bytes_has_prefix(name->name, hm_bytes_of_text("*"));
    bool is_renamed =
        target != name && hm_name_rules_declare_pages(target->rules[HM_AFTER]) && !is_wildcard;
    if (is_renamed && !find_wider_path(sites, name, target, &wider)) {
        return;
    }
    struct hm_site_effect *effect =
        hm_compared_sites_report(sites, HM_SITE_EFFECT_DELETED_ALLOWLIST, name, ROOT);
    if (effect && is_renamed) {
        struct hm_bytes path = hm_arena_copy(&sites->effects->arena, hm_buf_view(&wider));
        effect->after = hm_compared_sites_locate(sites, target, HM_AFTER, path);
        effect->other = hm_compared_sites_locate(sites, name, HM_BEFORE, path);
        effect->other.instances = (struct hm_instance_tally){0};
    }
}

/* `route` belongs to `before`, and NULL stands for the site itself. */
static bool omits_login(const struct hm_site_declaration *before,
                        const struct hm_declared_route *route,
                        const struct hm_site_declaration *after)
{
    const struct hm_site_login *login =
        hm_site_options_login(route ? &route->options : &before->options);
    struct hm_bytes path = route ? route->prefix : ROOT;
    return login && !hm_site_states_login(after, path) &&
           !hm_site_login_equal(login, hm_site_find_login(after, path).login);
}

/* Returns true if the pages of a removed route leave the site together with their allowlist: the
 * path redirects, before or afterward, or its route to another service is removed too. */
static bool are_pages_retired(const struct hm_site_location *before,
                              const struct hm_site_location *after)
{
    if (before->path.is_redirected || after->path.is_redirected) {
        return true;
    }
    const struct hm_declared_route *route = before->path.route;
    if (!route || hm_site_route_at(&after->rules->site, route->prefix)) {
        return false;
    }
    return !hm_name_equal(&route->service, &before->rules->site.service) &&
           !hm_name_equal(&route->service, after->path.service);
}

/* Returns true if the prefix is left without `allow`, and admits a client that `old` denied. */
static bool omits_allow(struct hm_compared_sites *sites, const struct hm_compared_name *name,
                        const struct hm_declared_route *old)
{
    const struct hm_site_declaration *site = &name->rules[HM_AFTER]->site;
    if (!hm_site_route_has_allowlist(old) || hm_site_states_audience(site, old->prefix)) {
        return false;
    }
    const struct hm_site_location before =
        hm_compared_sites_locate(sites, name, HM_BEFORE, old->prefix);
    const struct hm_site_location after =
        hm_compared_sites_locate(sites, name, HM_AFTER, old->prefix);
    if (!hm_site_route_at(site, old->prefix) && are_pages_retired(&before, &after)) {
        return false;
    }
    return !hm_site_allow_includes(old->allow, after.path.audience.allow);
}

/* Omitting a key does not lift its restriction, whichever instances the path has or will have. */
static void check_omitted_keys(struct hm_compared_sites *sites, const struct hm_compared_name *name,
                               struct hm_text_map *opened)
{
    const struct hm_name_rules *before = name->rules[HM_BEFORE], *after = name->rules[HM_AFTER];
    if (!hm_name_rules_declare_pages(before) || !hm_name_rules_declare_pages(after)) {
        return;
    }
    for (size_t i = 0; i <= before->site.routes_count; i++) {
        const struct hm_declared_route *route = i ? &before->site.routes[i - 1] : NULL;
        if (!omits_login(&before->site, route, &after->site) &&
            !(route && omits_allow(sites, name, route))) {
            continue;
        }
        struct hm_bytes path = route ? route->prefix : ROOT;
        (void)hm_path_set_add(opened, name, path, &sites->effects->arena);
        struct hm_site_effect *effect =
            hm_compared_sites_report(sites, HM_SITE_EFFECT_SIDE_EFFECT, name, path);
        if (effect) {
            effect->other = effect->before;
            effect->other.instances = (struct hm_instance_tally){0};
        }
    }
}

/* check_deletion refuses a wider site whatever its file states. */
static void mark_refused_renames(struct hm_site_effects *effects)
{
    HM_EACH(effects->items, effects->count, effect) {
        effect->is_in_refused_rename = effect->kind == HM_SITE_EFFECT_SIDE_EFFECT &&
                                       HM_FIND(effects->items, effects->count, deletion,
                                               deletion->kind == HM_SITE_EFFECT_DELETED_ALLOWLIST &&
                                                   deletion->after.rules == effect->after.rules);
    }
}

/* ---- the comparison ---- */

static int compare_effects(const void *left, const void *right)
{
    const struct hm_site_effect *a = left, *b = right;
    int order = (int)a->kind - (int)b->kind;
    if (order == 0) {
        order = hm_bytes_compare(a->name, b->name);
    }
    return order ? order : hm_bytes_compare(a->path, b->path);
}

void hm_sites_compare(const struct hm_records *before, const struct hm_site_preview *after,
                      const struct hm_instance_source *instances, struct hm_site_effects *out)
{
    HM_LOCAL(hm_compared_sites, sites);
    HM_LOCAL(hm_text_map, opened);
    sites = (struct hm_compared_sites){
        .records = {before, &after->records}, .ended = &after->ended, .effects = out};
    hm_compared_sites_load(&sites, &after->batch, instances);
    const size_t subject_count = sites.names.count; /* only the subjects are loaded so far */
    for (size_t i = 0; i < subject_count && !hm_compared_sites_is_exhausted(&sites); i++) {
        hm_compared_sites_set_subject(&sites, sites.names.entries[i].value);
        check_deletion(&sites, sites.names.entries[i].value);
        check_omitted_keys(&sites, sites.names.entries[i].value, &opened);
        check_availability(&sites, sites.names.entries[i].value);
    }
    HM_EACH(sites.services.entries, sites.services.count, service) {
        hm_pages_compare(&sites, service->value, &opened);
    }
    if (!hm_compared_sites_is_exhausted(&sites)) {
        sites.work = 0; /* the list of differences has its own limit */
    }
    list_differences(&sites, subject_count, &opened);
    if (hm_compared_sites_is_exhausted(&sites)) {
        (void)hm_compared_sites_report(&sites, HM_SITE_EFFECT_INCOMPLETE,
                                       &(struct hm_compared_name){0}, hm_bytes_of_text(""));
    }
    mark_refused_renames(out);
    HM_SORT(out->items, out->count, compare_effects);
}

void hm_site_effects_fini(struct hm_site_effects *effects)
{
    hm_free(effects->items);
    hm_arena_fini(&effects->arena);
    *effects = (struct hm_site_effects){0};
}
