#include "modules/sites/declared/effect_text.h"

#include "core/plugin_host/output/json.h"
#include "core/sites/site_advice.h"
#include "modules/sites/site_file/option_keys.h"
#include "modules/sites/site_file/site_file.h"

/* The messages of one kind end after this size, so that all kinds fit into a reply. */
#define FINDINGS_BYTES_MAX    (32u << 10)
#define DIFFERENCES_BYTES_MAX (192u << 10)

static void put_path(const struct hm_site_location *location, struct hm_buf *out)
{
    hm_buf_printf(out, "%.*s%.*s (", HM_TEXT(location->rules->site.name),
                  HM_TEXT(location->path.path));
    hm_audience_describe(&location->path.audience, out);
    hm_buf_append_text(out, ")");
}

/* ---- instances ---- */

static void put_vacancy(const struct hm_site_effect *effect, struct hm_buf *out)
{
    const struct hm_name *service = effect->vacant_service;
    if (service != effect->after.path.service) {
        hm_buf_printf(out, "its login needs an instance of %s, but ", service->text);
    }
    switch (effect->vacancy) {
    case HM_SITE_VACANCY_NO_INSTANCE:
        hm_buf_printf(out, "the service %s has no instance", service->text);
        break;
    case HM_SITE_VACANCY_VHOSTS:
        hm_site_explain_vhost_only(service, out);
        break;
    case HM_SITE_VACANCY_UNDECLARED:
        hm_buf_printf(out, "the remaining instances of %s serve only declared names",
                      service->text);
        break;
    case HM_SITE_VACANCY_INTERNAL:
        hm_buf_printf(out,
                      "the instances of %s have --internal, and so serve only names with an "
                      "allowlist",
                      service->text);
        break;
    case HM_SITE_VACANCY_STOPPED:
        hm_buf_printf(out, "the instances of %s are drained or stopped", service->text);
        break;
    case HM_SITE_VACANCY_UNLISTED:
        hm_buf_printf(out, "the split of %s lists no running instance that serves it",
                      service->text);
        break;
    case HM_SITE_VACANCY_STARTING:
        hm_buf_printf(out, "no instance of %s has passed its health check yet", service->text);
        break;
    case HM_SITE_VACANCY_DOUBTFUL:
        hm_buf_printf(out, "no instance of %s passes a health check", service->text);
        break;
    }
}

static void put_vacancy_cure(const struct hm_site_effect *effect, struct hm_buf *out)
{
    const struct hm_name *service = effect->vacant_service;
    switch (effect->vacancy) {
    case HM_SITE_VACANCY_NO_INSTANCE:
        hm_buf_printf(out,
                      "Check the name of the service, or run `hivemind announce %s PORT` on its "
                      "hosts",
                      service->text);
        break;
    case HM_SITE_VACANCY_VHOSTS:
        hm_site_cure_vhost_only(service, effect->listed_name, out);
        break;
    case HM_SITE_VACANCY_UNDECLARED:
        hm_buf_printf(out, "Declare %.*s too", HM_TEXT(effect->name));
        break;
    case HM_SITE_VACANCY_INTERNAL:
        hm_buf_append_text(out, "Announce the instances without --internal");
        break;
    case HM_SITE_VACANCY_STOPPED:
        hm_buf_printf(out, "Undrain or start an instance; `hivemind services %s` lists them",
                      service->text);
        break;
    case HM_SITE_VACANCY_UNLISTED:
        hm_buf_printf(
            out, "Change the split with `hivemind split %s`, or undrain or start a listed instance",
            service->text);
        break;
    case HM_SITE_VACANCY_STARTING:
    case HM_SITE_VACANCY_DOUBTFUL:
        hm_buf_printf(out, "To follow the checks, run `hivemind services %s`", service->text);
        break;
    }
}

static bool have_same_cure(const struct hm_site_effect *a, const struct hm_site_effect *b)
{
    if (!a->vacant_service || !b->vacant_service || a->vacancy != b->vacancy) {
        return false;
    }
    if (a->vacancy == HM_SITE_VACANCY_UNDECLARED) {
        return hm_bytes_equal(a->name, b->name);
    }
    return hm_name_equal(a->vacant_service, b->vacant_service);
}

/* One service often affects several paths, but only the first message gives the cure. */
static void put_new_cure(const struct hm_site_effects *effects, const struct hm_site_effect *effect,
                         struct hm_buf *out)
{
    if (effect->vacant_service && !HM_FIND(effects->items, (size_t)(effect - effects->items),
                                           earlier, have_same_cure(earlier, effect))) {
        hm_buf_append_text(out, ". ");
        put_vacancy_cure(effect, out);
    }
}

static void describe_outage(const struct hm_site_effect *effect, struct hm_buf *out)
{
    struct hm_bytes served = effect->after.rules->site.name;
    hm_buf_printf(out, "%.*s%.*s ", HM_TEXT(effect->name), HM_TEXT(effect->path));
    if (!hm_bytes_equal(served, effect->name)) {
        hm_buf_printf(out, "redirects to %.*s, which returns status 502: ", HM_TEXT(served));
    } else if (effect->vacancy == HM_SITE_VACANCY_STOPPED ||
               effect->vacancy == HM_SITE_VACANCY_UNLISTED ||
               (effect->before.rules && hm_site_only_redirects(&effect->before.rules->site))) {
        hm_buf_append_text(out, "begins to return status 502: ");
    } else {
        hm_buf_append_text(out, "loses its last instance: ");
    }
    put_vacancy(effect, out);
}

static void describe_no_instance(const struct hm_site_effect *effect, struct hm_buf *out)
{
    bool is_doubtful = effect->vacancy == HM_SITE_VACANCY_DOUBTFUL;
    hm_buf_printf(out, "%.*s%.*s %s: ", HM_TEXT(effect->name), HM_TEXT(effect->path),
                  is_doubtful ? "can return errors" : "returns status 502");
    put_vacancy(effect, out);
}

/* ---- clients ---- */

/* The paths of an effect lead to different pages only if a route diverts one of the paths. */
static void put_spelling(const struct hm_site_effect *effect, struct hm_buf *out)
{
    if (!hm_site_paths_share_page(&effect->after.path, &effect->other.path)) {
        hm_buf_append_text(out, ", because other spellings of a prefix bypass its route");
    }
}

/* Returns the route of `effect->after` that states the clients of `audience`. */
static struct hm_declared_route state_audience(const struct hm_site_effect *effect,
                                               const struct hm_audience *audience)
{
    struct hm_bytes path = effect->after.path.path;
    const struct hm_declared_route *existing = hm_site_route_at(&effect->after.rules->site, path);
    struct hm_declared_route route = {.prefix = path};
    if (existing) {
        route = *existing;
    }
    route.allow = audience->allow;
    route.omits_allow = false;
    const struct hm_site_login *old_login = effect->other.path.audience.login;
    if (old_login && !hm_site_login_equal(old_login, effect->after.path.audience.login)) {
        route.options.states_login = true;
        route.options.login = audience->login ? *audience->login : (struct hm_site_login){0};
    }
    return route;
}

/* `route` has the prefix "/", and stands for the keys of the site. */
static void put_site_keys(const struct hm_site_effect *effect,
                          const struct hm_declared_route *route, struct hm_buf *out)
{
    const struct hm_site_declaration *site = &effect->after.rules->site;
    bool has_new_allow = !hm_site_allow_equal(site->allow, route->allow);
    hm_buf_append_text(out, "state `");
    if (has_new_allow) {
        hm_site_write_allow(route->allow, out);
    }
    hm_site_options_write(&route->options, has_new_allow ? "` and `" : "", out);
    hm_buf_printf(out, "` for %.*s", HM_TEXT(site->name));
}

/* Appends what to write in the site file so that the route applies to `effect->after`. */
static void put_fix(const struct hm_site_effect *effect, const struct hm_declared_route *route,
                    struct hm_buf *out)
{
    const struct hm_name_rules *rules = effect->after.rules;
    bool is_whole_site = hm_text_is(route->prefix, "/");
    if (is_whole_site && rules->traits & HM_SITE_DECLARED) {
        put_site_keys(effect, route, out);
        return;
    }
    if (!is_whole_site && rules->source.size) {
        hm_buf_printf(out, "give %.*s this route: - ", HM_TEXT(rules->source));
        hm_site_write_route(route, out);
        return;
    }
    hm_buf_printf(out, "declare this site: - {name: \"%.*s\", service: %s, ",
                  HM_TEXT(rules->site.name), rules->site.service.text);
    hm_site_write_allow(is_whole_site ? route->allow : rules->site.allow, out);
    if (is_whole_site) {
        hm_site_options_write(&route->options, ", ", out);
    } else {
        hm_buf_append_text(out, ", routes: [");
        hm_site_write_route(route, out);
        hm_buf_append_text(out, "]");
    }
    hm_buf_append_text(out, "}");
}

static void put_restricting_fix(const struct hm_site_effect *effect, struct hm_buf *out)
{
    struct hm_audience audience = effect->other.path.audience;
    /* If only the login is lost, the fix must not widen the allowlist. */
    if (hm_site_allow_includes(audience.allow, effect->after.path.audience.allow)) {
        audience.allow = effect->after.path.audience.allow;
    }
    const struct hm_declared_route route = state_audience(effect, &audience);
    put_fix(effect, &route, out);
}

/* Returns true if a route that names the service of the location would change nothing else. The
 * route of a wildcard would also apply to names with other services. */
static bool may_restate_service(const struct hm_site_location *location)
{
    const struct hm_site_path *path = &location->path;
    bool is_inherited =
        location->rules->source.size && !(location->rules->traits & HM_SITE_DECLARED);
    return !is_inherited && !path->is_redirected && !(path->route && path->route->strip);
}

/* Returns true for a route that has only `allow: any`, which is invalid without a service. */
static bool needs_service(const struct hm_declared_route *route)
{
    bool has_other_key =
        route->service.size || route->redirect.size || !hm_site_options_are_empty(&route->options);
    return !has_other_key && hm_site_allow_is_public(route->allow) &&
           !hm_text_is(route->prefix, "/");
}

static void put_opening_fix(const struct hm_site_effect *effect, struct hm_buf *out)
{
    struct hm_declared_route route = state_audience(effect, &effect->after.path.audience);
    if (effect->is_in_refused_rename ||
        (needs_service(&route) && !may_restate_service(&effect->after))) {
        hm_buf_append_text(out, "use --force");
        return;
    }
    if (needs_service(&route)) {
        route.service = *effect->after.path.service;
    }
    put_fix(effect, &route, out);
}

static void describe_uncovering(const struct hm_site_effect *effect, struct hm_buf *out)
{
    hm_buf_append_text(out, " can reach a page that ");
    put_path(&effect->other, out);
    hm_buf_printf(out, " hides with its route to %s. If that page exists, ",
                  effect->other.path.service->text);
    put_restricting_fix(effect, out);
}

static void describe_opening(const struct hm_site_effect *effect, struct hm_buf *out)
{
    const struct hm_site_location *other = &effect->other;
    put_path(&effect->after, out);
    if (!other->rules || (hm_bytes_equal(other->rules->site.name, effect->name) &&
                          hm_bytes_equal(other->path.path, effect->path))) {
        hm_buf_append_text(out, " admits more clients than before (");
        hm_audience_describe(other->rules ? &other->path.audience : &effect->before.path.audience,
                             out);
        hm_buf_append_text(out, ")");
    } else if (other->is_diverted) {
        describe_uncovering(effect, out);
    } else {
        hm_buf_append_text(out, " admits more clients to the pages of ");
        put_path(other, out);
        put_spelling(effect, out);
    }
}

static void describe_side_effect(const struct hm_site_effect *effect, struct hm_buf *out)
{
    describe_opening(effect, out);
    hm_buf_append_text(out, ". To open the path, ");
    put_opening_fix(effect, out);
    hm_buf_append_text(out, ". To keep the restriction, ");
    put_restricting_fix(effect, out);
}

static void describe_bypass(const struct hm_site_effect *effect, struct hm_buf *out)
{
    const struct hm_site_location *other = &effect->other;
    put_path(other, out);
    hm_buf_append_text(out, " reaches the same pages as ");
    put_path(&effect->after, out);
    put_spelling(effect, out);
    if (hm_site_path_is_sign_in(&other->rules->site, &other->path)) {
        hm_buf_printf(out, ". The clients of %.*s need these pages to sign in",
                      HM_TEXT(other->rules->site.name));
    } else {
        hm_buf_append_text(out, ". Restrict both paths, or give them separate instances");
    }
}

static void describe_deletion(const struct hm_site_effect *effect, struct hm_buf *out)
{
    const bool redirects =
        effect->after.rules && hm_site_only_redirects(&effect->after.rules->site);
    hm_buf_printf(out, "the site %.*s %s, and ", HM_TEXT(effect->name),
                  redirects ? "becomes a public redirect" : "is deleted");
    if (!effect->other.rules) {
        bool has_login = hm_site_has_login(&effect->before.rules->site);
        hm_buf_printf(out, "its %s end", has_login ? "logins and allowlists" : "allowlists");
        return;
    }
    put_path(&effect->after, out);
    hm_buf_append_text(out, " admits more clients than ");
    put_path(&effect->other, out);
    hm_buf_append_text(out, ". To open the path, use --force. To keep the restriction, ");
    put_restricting_fix(effect, out);
}

static void describe_incomplete(const struct hm_site_effect *, struct hm_buf *out)
{
    hm_buf_append_text(out, "the change is too large for a complete comparison, and may take a "
                            "name down or open a page. Apply the changes in several parts");
}

/* ---- differences ---- */

static void put_location(const struct hm_site_location *location, struct hm_buf *out)
{
    if (!location->rules) {
        hm_buf_append_text(out, "absent");
        return;
    }
    const struct hm_path_redirect redirect =
        hm_site_find_redirect(&location->rules->site, location->path.path);
    if (location->rules->target.size) {
        hm_buf_printf(out, "redirect to %.*s (", HM_TEXT(location->rules->target));
    } else if (redirect.target.size) {
        hm_buf_printf(out, "redirect to %.*s (", HM_TEXT(redirect.target));
    } else {
        hm_buf_printf(out, "%s %.*s (%zu instance%s, ", location->path.service->text,
                      HM_TEXT(location->path.backend_path), location->instances.count,
                      location->instances.count == 1 ? "" : "s");
    }
    hm_audience_describe(&location->path.audience, out);
    hm_buf_append_text(out, ")");
}

static void describe_difference(const struct hm_site_effect *effect, struct hm_buf *out)
{
    hm_buf_printf(out, "%.*s%.*s: ", HM_TEXT(effect->name), HM_TEXT(effect->path));
    put_location(&effect->before, out);
    hm_buf_append_text(out, " => ");
    put_location(&effect->after, out);
}

/* ---- JSON ---- */

static const struct {
    const char *name;
    const char *plural;
    void (*describe)(const struct hm_site_effect *effect, struct hm_buf *out);
} kinds[HM_SITE_EFFECT_KINDS] = {
    [HM_SITE_EFFECT_OUTAGE] = {"outage", "paths that lose their last instance", describe_outage},
    [HM_SITE_EFFECT_SIDE_EFFECT] = {"side_effect", "paths that open as a side effect",
                                    describe_side_effect},
    [HM_SITE_EFFECT_DELETED_ALLOWLIST] = {"deleted_allowlist", "deleted sites with an allowlist",
                                          describe_deletion},
    [HM_SITE_EFFECT_INCOMPLETE] = {"incomplete", "incomplete comparisons", describe_incomplete},
    [HM_SITE_EFFECT_OPENED] = {"opened", "paths that admit more clients", describe_opening},
    [HM_SITE_EFFECT_BYPASSED] = {"bypassed", "restrictions with a bypass", describe_bypass},
    [HM_SITE_EFFECT_NO_INSTANCE] = {"no_instance", "paths without an instance",
                                    describe_no_instance},
    [HM_SITE_EFFECT_CHANGED] = {"changed", "differences", describe_difference},
};

static void add_object(json_t *list, const struct hm_site_effect *effect, struct hm_bytes message)
{
    const char *severity = HM_SITE_SEVERITY_WARNING;
    if (hm_site_effect_requires_force(effect->kind)) {
        severity = HM_SITE_SEVERITY_FORCE;
    } else if (effect->kind == HM_SITE_EFFECT_CHANGED) {
        severity = HM_SITE_SEVERITY_INFO;
    }
    json_array_append_new(
        list, json_pack("{s:s, s:s, s:o, s:o, s:o}", "kind", kinds[effect->kind].name, "severity",
                        severity, "site", hm_json_text(effect->name), "path",
                        hm_json_text(effect->path), "message", hm_json_text(message)));
}

static void add_kind(json_t *list, const struct hm_site_effects *effects,
                     enum hm_site_effect_kind kind)
{
    HM_LOCAL(hm_buf, message);
    size_t bytes_max = kind == HM_SITE_EFFECT_CHANGED ? DIFFERENCES_BYTES_MAX : FINDINGS_BYTES_MAX;
    size_t bytes = 0, count = 0;
    HM_EACH(effects->items, effects->count, effect) {
        if (effect->kind == kind && bytes < bytes_max) {
            kinds[kind].describe(effect, &message);
            put_new_cure(effects, effect, &message);
            add_object(list, effect, hm_buf_view(&message));
            bytes += message.size + effect->name.size + effect->path.size;
            count++;
            hm_buf_clear(&message);
        }
    }
    if (count < effects->totals[kind]) {
        const struct hm_bytes none = hm_bytes_of_text("");
        hm_buf_printf(&message, "further %s: at least %zu", kinds[kind].plural,
                      effects->totals[kind] - count);
        add_object(list, &(struct hm_site_effect){kind, none, none}, hm_buf_view(&message));
    }
}

json_t *hm_site_effects_to_json(const struct hm_site_effects *effects)
{
    json_t *list = json_array();
    for (enum hm_site_effect_kind kind = 0; kind < HM_SITE_EFFECT_KINDS; kind++) {
        add_kind(list, effects, kind);
    }
    return list;
}
