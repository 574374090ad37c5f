#include "modules/control/backup_restore/upgrade_findings.h"

#include "core/base/ids.h"
#include "core/base/utf8.h"
#include "core/cli/framework/cli.h"
#include "core/service/rule_tags.h"
#include "core/service/site_advice.h"
#include "core/state/control_release.h"
#include "core/state/declared_sites.h"
#include "core/state/obsolete_rules.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

/* The retained rule of an instance with --public. */
#define PUBLIC_RULE HM_ALLOW_TAG HM_ALLOW_ANY
/* The prefix of a retained rule that no longer applies. */
#define ENDED_RULE "ended "

struct instance {
    const struct hm_service *service;
    struct hm_name host;
    struct hm_instance_scope scope;
};

struct search {
    const struct hm_records *records;
    struct instance *instances; /* sorted by service and host; they point into `arena` */
    size_t instance_count;
    struct hm_arena arena;
    struct hm_upgrade_findings *findings;
};

static struct hm_upgrade_finding *add_finding(struct search *search, const char *kind)
{
    struct hm_upgrade_finding *finding =
        &HM_APPEND(search->findings->items, search->findings->count);
    *finding = (struct hm_upgrade_finding){.kind = kind};
    return finding;
}

/* ---- instances ---- */

static int compare_instances(const void *first, const void *second)
{
    const struct instance *a = first;
    const struct instance *b = second;
    int order = strcasecmp(a->service->name.text, b->service->name.text);
    return order ? order : strcmp(a->host.text, b->host.text);
}

static void add_instances(struct search *search, const struct hm_view *view, const struct hm_id *id)
{
    struct hm_host_state state;
    struct hm_message config;
    struct hm_host_address host;
    if (!hm_view_host(view, id, &search->arena, &state) ||
        hm_message_decode_only(state.config, HM_MSG_host_config, &search->arena, &config) !=
            HM_OK) {
        return;
    }
    if (!hm_view_host_address(view, id, &host)) {
        host.name = hm_name_of("(unknown)");
    }
    HM_EACH(config.host_config.services, config.host_config.services_count, service) {
        bool is_declared = hm_service_is_declared(search->records, &service->name);
        HM_APPEND(search->instances, search->instance_count) =
            (struct instance){service, host.name, hm_service_scope(service, is_declared)};
    }
}

static void list_instances(struct search *search, const struct hm_view *view)
{
    struct hm_range hosts = hm_records_range(search->records, HM_SCOPE_HOSTS);
    for (size_t i = hosts.first; i < hosts.end; i++) {
        struct hm_bytes key = search->records->items[i]->key;
        struct hm_id id;
        if (hm_id_parse((const char *)key.data, key.size, &id)) {
            add_instances(search, view, &id);
        }
    }
    HM_SORT(search->instances, search->instance_count, compare_instances);
}

/* Returns the position of the first instance of a service, if the service has an instance. */
static size_t find_first_instance(const struct search *search, const struct hm_name *service)
{
    return HM_SEARCH(search->instance_count, at,
                     strcasecmp(search->instances[at].service->name.text, service->text) < 0);
}

static void describe_instance(const struct instance *instance, struct hm_buf *out)
{
    hm_buf_printf(out, "%s:%u on %s", instance->service->name.text, instance->service->port,
                  instance->host.text);
}

/* ---- removed tags, and `exclusive` ---- */

static void check_tags(struct search *search, const struct instance *instance)
{
    const struct hm_service *service = instance->service;
    HM_LOCAL(hm_buf, removed);
    HM_LOCAL(hm_buf, ignored);
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(service->tags, service->tags_count, &at, tag);) {
        if (hm_tag_is_removed(hm_bytes_of_text(tag), &ignored)) {
            hm_buf_printf(&removed, " %s", tag);
        }
    }
    if (removed.size == 0) {
        return;
    }
    struct hm_upgrade_finding *finding = add_finding(search, "removed_tag");
    describe_instance(instance, &finding->text);
    hm_buf_printf(&finding->text, " has the tags of removed options:%s", hm_buf_text(&removed));
    hm_buf_append_text(&finding->cure,
                       "declare its sites with the output of `hivemind site export`. Then remove "
                       "--route, --redirect, --allow-from and --public, or their tags, from the "
                       "announcement, configuration file or container label");
}

static bool is_exclusive(const struct hm_records *records, const struct hm_name *service)
{
    const struct hm_range marks = hm_site_uses_of(records, service, HM_SITE_USE_EXCLUSIVE);
    return marks.first < marks.end;
}

static void check_exclusive(struct search *search, const struct instance *instance)
{
    const struct hm_service *service = instance->service;
    if (!is_exclusive(search->records, &service->name)) {
        return;
    }
    HM_EACH(service->vhosts, service->vhosts_count, vhost) {
        if (!hm_site_is_declared(search->records, vhost->name)) {
            struct hm_upgrade_finding *finding = add_finding(search, "exclusive");
            hm_buf_printf(&finding->text,
                          "%.*s would be published, because only `exclusive` "
                          "refuses this name of ",
                          HM_TEXT(vhost->name));
            describe_instance(instance, &finding->text);
            hm_buf_printf(&finding->cure,
                          "remove `--vhost %.*s` from the announcement, or declare the name",
                          HM_TEXT(vhost->name));
        }
    }
}

/* ---- stored and retained rules ---- */

/* Returns true if neither a declaration nor a restricted wildcard replaces the records of a name.
 */
static bool is_unprotected(const struct search *search, struct hm_bytes name)
{
    return hm_site_traits_of(search->records, name) == 0;
}

static void check_stored_allowlist(struct search *search, const struct hm_record *record)
{
    if (!is_unprotected(search, record->key)) {
        return;
    }
    struct hm_upgrade_finding *finding = add_finding(search, "stored_allowlist");
    const struct hm_name owner = hm_site_owner_of(search->records, record->key);
    hm_buf_printf(&finding->text, "%.*s is not declared, and would lose its allowlist: %.*s",
                  HM_TEXT(record->key), HM_TEXT(record->value));
    hm_buf_printf(&finding->cure, "declare the site {name: \"%.*s\", service: %s, allow: [",
                  HM_TEXT(record->key), owner.size ? owner.text : "SERVICE");
    hm_put_u8(&finding->cure, '"');
    HM_EACH(record->value.data, record->value.size, character) {
        if (*character == ',') {
            hm_buf_append_text(&finding->cure, "\", \"");
        } else {
            hm_put_u8(&finding->cure, *character);
        }
    }
    hm_buf_printf(&finding->cure,
                  "\"], exclusive: []}. If the site no longer exists, run `hivemind site delete "
                  "'%.*s' --force`",
                  HM_TEXT(record->key));
}

/* Finds the first line of a record's value that is in effect, and can deny a client. */
static bool find_retained_rule(struct hm_bytes rules, struct hm_bytes *rule)
{
    while (hm_text_line(&rules, rule)) {
        if (!hm_bytes_has_prefix(*rule, hm_bytes_of_text(ENDED_RULE)) &&
            !hm_text_is(*rule, PUBLIC_RULE)) {
            return true;
        }
    }
    return false;
}

static void check_retained_rules(struct search *search, const struct hm_record *record)
{
    struct hm_bytes key = record->key;
    struct hm_bytes site = hm_text_word(&key);
    struct hm_bytes service = hm_text_word(&key);
    struct hm_bytes host = hm_text_word(&key);
    struct hm_bytes rule;
    if (!is_unprotected(search, site) || !find_retained_rule(record->value, &rule)) {
        return;
    }
    struct hm_upgrade_finding *finding = add_finding(search, "retained_rule");
    /* The site "-" stands for the names that the cluster had refused. */
    bool has_site = !hm_text_is(site, "-");
    hm_buf_printf(&finding->text, "%s%.*s would lose a rule that is retained from host %.*s: %.*s",
                  has_site ? "" : "service ", HM_TEXT(has_site ? site : service), HM_TEXT(host),
                  HM_TEXT(rule));
    hm_buf_printf(&finding->cure,
                  "declare the sites of service %.*s. If the rule is obsolete, run `hivemind "
                  "forget %.*s`",
                  HM_TEXT(service), HM_TEXT(host));
}

/* ---- names and routes ---- */

/* Returns an instance of `service` if the rules leave no instance for the destination, although the
 * instance lists the name or no name at all, or the destination is a route. Otherwise NULL. */
static const struct instance *find_excluded_instance(const struct search *search,
                                                     const struct hm_name *service,
                                                     const struct hm_destination *destination)
{
    const struct instance *excluded = NULL;
    for (size_t i = find_first_instance(search, service); i < search->instance_count; i++) {
        const struct instance *instance = &search->instances[i];
        if (!hm_name_equal_nocase(&instance->service->name, service)) {
            break;
        }
        if (hm_instance_serves(&instance->scope, destination)) {
            return NULL;
        }
        struct hm_instance_scope names_only = instance->scope;
        names_only.required = 0;
        if (!excluded &&
            (!destination->name.size || hm_instance_serves(&names_only, destination))) {
            excluded = instance;
        }
    }
    return excluded;
}

static void advise_on_exclusion(const struct instance *instance,
                                const struct hm_destination *destination, struct hm_buf *cure)
{
    const struct hm_service *service = instance->service;
    unsigned missing = instance->scope.required & ~destination->traits;
    if (!destination->name.size && service->vhosts_count) {
        hm_site_advise_vhost_only(&service->name, service->vhosts[0].name, cure);
    } else if (missing & HM_SITE_DECLARED) {
        hm_buf_printf(cure,
                      "declare the site %.*s. If it no longer exists, run `hivemind site "
                      "delete '%.*s' --force`",
                      HM_TEXT(destination->name), HM_TEXT(destination->name));
    } else {
        hm_buf_printf(cure,
                      "declare the site with the allowlist that it needs. Then announce %s "
                      "without --internal and --allow-from",
                      service->name.text);
    }
}

/* `prefix` is that of a route to `service`, or empty for the name's own service. */
static void check_destination(struct search *search, const struct hm_name_rules *rules,
                              const struct hm_name *service, struct hm_bytes prefix)
{
    const struct hm_destination destination = hm_name_rules_destination(rules, service);
    const struct instance *excluded = find_excluded_instance(search, service, &destination);
    if (excluded) {
        struct hm_upgrade_finding *finding = add_finding(search, "no_instance");
        hm_buf_printf(&finding->text, "%.*s%.*s would have no instance, because it could not use ",
                      HM_TEXT(rules->site.name), HM_TEXT(prefix));
        describe_instance(excluded, &finding->text);
        advise_on_exclusion(excluded, &destination, &finding->cure);
    }
}

static void report_inherited_route(struct search *search, const struct hm_name_rules *rules,
                                   const struct hm_declared_route *route)
{
    struct hm_upgrade_finding *finding = add_finding(search, "inherited_route");
    hm_buf_printf(&finding->text, "%.*s would inherit the route %.*s -> %s from %.*s",
                  HM_TEXT(rules->site.name), HM_TEXT(route->prefix), route->service.text,
                  HM_TEXT(rules->source));
    hm_buf_printf(&finding->cure,
                  "declare %.*s with the routes that it needs, or withdraw its instances",
                  HM_TEXT(rules->site.name));
}

/* `grant` is a record of HM_SCOPE_VHOSTS, which has the declared names too. */
static void check_name(struct search *search, const struct hm_record *grant)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_name owner = hm_site_owner_of(search->records, grant->key);
    const struct hm_name_rules rules =
        hm_site_rules_of(search->records, grant->key, &owner, &arena);
    if (rules.target.size) {
        return;
    }
    check_destination(search, &rules, &rules.site.service, (struct hm_bytes){0});
    HM_EACH(rules.site.routes, rules.site.routes_count, route) {
        if (!route->service.size || hm_name_equal_nocase(&route->service, &rules.site.service)) {
            continue;
        }
        if (rules.traits & HM_SITE_DECLARED) {
            check_destination(search, &rules, &route->service, route->prefix);
        } else {
            report_inherited_route(search, &rules, route);
        }
    }
}

/* ---- the list ---- */

static void check_scope(struct search *search, const char *scope,
                        void (*check)(struct search *, const struct hm_record *))
{
    struct hm_range range = hm_records_range(search->records, scope);
    for (size_t i = range.first; i < range.end; i++) {
        check(search, search->records->items[i]);
    }
}

void hm_upgrade_findings_find(const struct hm_state *state, struct hm_upgrade_findings *out)
{
    const struct hm_view *view = hm_state_view(state);
    if (!hm_control_plane_runs_1_3(&view->members)) {
        return;
    }
    struct search search = {.records = &view->records, .findings = out};
    list_instances(&search, view);
    HM_EACH(search.instances, search.instance_count, instance) {
        check_tags(&search, instance);
        check_exclusive(&search, instance);
    }
    check_scope(&search, HM_SCOPE_VHOST_ALLOWLISTS, check_stored_allowlist);
    check_scope(&search, HM_SCOPE_RETAINED_RULES, check_retained_rules);
    check_scope(&search, HM_SCOPE_VHOSTS, check_name);
    HM_EACH(out->items, out->count, finding) { /* the records may be forged */
        hm_utf8_make_plain(finding->text.data, finding->text.size);
        hm_utf8_make_plain(finding->cure.data, finding->cure.size);
    }
    hm_free(search.instances);
    hm_arena_fini(&search.arena);
}

void hm_upgrade_findings_print(const struct hm_upgrade_findings *findings)
{
    if (findings->count) {
        printf("Findings for the upgrade from release 1.3:\n");
    }
    HM_EACH(findings->items, findings->count, finding) {
        printf("  - %.*s\n    Fix: %.*s\n", HM_TEXT(finding->text), HM_TEXT(finding->cure));
    }
}

json_t *hm_upgrade_findings_json(const struct hm_upgrade_findings *findings)
{
    json_t *list = json_array();
    HM_EACH(findings->items, findings->count, finding) {
        json_array_append_new(list, json_pack("{s:s, s:s, s:s}", "kind", finding->kind, "text",
                                              hm_buf_text(&finding->text), "fix",
                                              hm_buf_text(&finding->cure)));
    }
    return list;
}

bool hm_upgrade_findings_accept(const struct hm_upgrade_findings *findings, bool is_forced)
{
    if (findings->count == 0 || is_forced) {
        return true;
    }
    fflush(stdout);
    hm_print_error("this backup of release 1.3 has %zu finding%s, so sites could become public or "
                   "unavailable. Fix the findings with release 1.3 and make a new backup, or add "
                   "--force to accept them. " HM_UPGRADE_HELP,
                   findings->count, findings->count == 1 ? "" : "s");
    return false;
}

bool hm_upgrade_findings_permit_restore(const struct hm_state *state, bool is_forced)
{
    HM_LOCAL(hm_upgrade_findings, findings);
    hm_upgrade_findings_find(state, &findings);
    hm_upgrade_findings_print(&findings);
    return hm_upgrade_findings_accept(&findings, is_forced);
}

void hm_upgrade_findings_fini(struct hm_upgrade_findings *findings)
{
    HM_EACH(findings->items, findings->count, finding) {
        hm_buf_fini(&finding->text);
        hm_buf_fini(&finding->cure);
    }
    hm_free(findings->items);
}
