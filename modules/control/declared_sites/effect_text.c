#include "modules/control/declared_sites/effect_text.h"

#include "core/output/json.h"
#include "core/service/site_advice.h"
#include "modules/lib/sites/option_keys.h"
#include "modules/lib/sites/site_file.h"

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
        hm_buf_printf(out,
                      "the service %s has no instance. Check the name of the service, or run "
                      "`hivemind announce %s PORT` on its hosts",
                      service->text, service->text);
        break;
    case HM_SITE_VACANCY_VHOSTS:
        hm_site_advise_vhost_only(service, effect->listed_name, out);
        break;
    case HM_SITE_VACANCY_UNDECLARED:
        hm_buf_printf(out,
                      "the remaining instances of %s serve only declared names. Declare %.*s too",
                      service->text, HM_TEXT(effect->name));
        break;
    case HM_SITE_VACANCY_INTERNAL:
        hm_buf_printf(out,
                      "the instances of %s have --internal, and so serve only names with an "
                      "allowlist. Announce the instances without --internal",
                      service->text);
        break;
    }
}

static void describe_outage(const struct hm_site_effect *effect, struct hm_buf *out)
{
    struct hm_bytes served = effect->after.rules->site.name;
    hm_buf_printf(out, "%.*s%.*s ", HM_TEXT(effect->name), HM_TEXT(effect->path));
    if (hm_bytes_equal(served, effect->name)) {
        hm_buf_append_text(out, "loses its last instance: ");
    } else {
        hm_buf_printf(out, "redirects to %.*s, which returns status 502: ", HM_TEXT(served));
    }
    put_vacancy(effect, out);
}

static void describe_no_instance(const struct hm_site_effect *effect, struct hm_buf *out)
{
    hm_buf_printf(out, "%.*s%.*s returns status 502: ", HM_TEXT(effect->name),
                  HM_TEXT(effect->path));
    put_vacancy(effect, out);
}

/* ---- clients ---- */

/* The paths of an effect lead to different pages only if a route diverts one of the paths. */
static void put_spelling(const struct hm_site_effect *effect, struct hm_buf *out)
{
    if (!hm_site_paths_share_page(&effect->after.path, &effect->other.path)) {
        hm_buf_append_text(out, ", because other spellings of a prefix pass its route");
    }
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
        return;
    }
    hm_buf_append_text(out, " admits more clients to the pages of ");
    put_path(other, out);
    put_spelling(effect, out);
}

/* Adds the login of the opened page to `options`, if the page has one. */
static void restore_login(const struct hm_site_effect *effect, struct hm_site_options *options)
{
    if (effect->other.path.audience.login) {
        options->states_login = true;
        options->login = *effect->other.path.audience.login;
    }
}

static void put_restricting_route(const struct hm_site_effect *effect, struct hm_buf *out)
{
    const struct hm_declared_route *existing =
        hm_site_route_at(&effect->after.rules->site, effect->path);
    struct hm_declared_route route = {.prefix = effect->path};
    if (existing) {
        route = *existing;
    }
    route.allow = effect->other.path.audience.allow;
    route.omits_allow = false;
    restore_login(effect, &route.options);
    hm_site_write_route(&route, out);
}

static void describe_side_effect(const struct hm_site_effect *effect, struct hm_buf *out)
{
    const struct hm_name_rules *rules = effect->after.rules;
    bool is_whole_site = hm_text_is(effect->path, "/");
    describe_opening(effect, out);
    if (effect->other.path.audience.login && !effect->after.path.audience.login) {
        hm_buf_append_text(out, ". To do without the login, state `login: none`");
    }
    hm_buf_append_text(out, ". To keep the restriction, ");
    if (rules->source.size && !is_whole_site) {
        hm_buf_printf(out, "give %.*s this route: - ", HM_TEXT(rules->source));
        put_restricting_route(effect, out);
        return;
    }
    hm_buf_printf(out, "declare this site: - {name: \"%.*s\", service: %s, ", HM_TEXT(effect->name),
                  rules->site.service.text);
    hm_site_write_allow(is_whole_site ? effect->other.path.audience.allow : rules->site.allow, out);
    if (is_whole_site) {
        struct hm_site_options options = {0};
        restore_login(effect, &options);
        hm_site_options_write(&options, ", ", out);
    } else {
        hm_buf_append_text(out, ", routes: [");
        put_restricting_route(effect, out);
        hm_buf_append_text(out, "]");
    }
    hm_buf_append_text(out, "}");
}

static void describe_bypass(const struct hm_site_effect *effect, struct hm_buf *out)
{
    put_path(&effect->other, out);
    hm_buf_append_text(out, " reaches the same pages as ");
    put_path(&effect->after, out);
    put_spelling(effect, out);
    hm_buf_append_text(out, ". Restrict both, or give them separate instances");
}

static void describe_deletion(const struct hm_site_effect *effect, struct hm_buf *out)
{
    hm_buf_printf(out, "the site %.*s is deleted, and its %s end", HM_TEXT(effect->name),
                  hm_site_has_login(&effect->before.rules->site) ? "logins and allowlists"
                                                                 : "allowlists");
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
    const struct hm_declared_route *route =
        hm_site_find_redirect(&location->rules->site, location->path.path);
    if (location->rules->target.size) {
        hm_buf_printf(out, "redirect to %.*s (", HM_TEXT(location->rules->target));
    } else if (route) {
        hm_buf_printf(out, "redirect to %.*s (", HM_TEXT(route->redirect));
    } else {
        hm_buf_printf(out, "%s %.*s (%zu instance%s, ", location->path.service->text,
                      HM_TEXT(location->path.backend_path), location->instance_count,
                      location->instance_count == 1 ? "" : "s");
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
