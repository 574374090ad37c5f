#include "modules/control/path_access/access_requests.h"

#include "core/base/search.h"
#include "core/node/catalog/module_hosts.h"
#include "core/service/site_declaration.h"
#include "core/wire/setting_review.h"
#include "modules/control/path_access/access_map.h"

#include <hivemind/records.h>

#include <stdlib.h>

#define REPORTED_MAX           32u
#define RESTRICTIONS_BYTES_MAX (128u << 10)
/* A description of restrictions has the lines "SITE PATH NETWORKS", "SERVICE * NETWORKS" for all
 * routes to a service, and INCOMPLETE. */
#define ALL_ROUTES "*"
#define INCOMPLETE "incomplete"
#define WHOLE_SITE hm_bytes_of_text("/")

struct access_report {
    struct hm_access_map map;
    struct hm_buf text;
    size_t count;
    struct hm_bytes paths[REPORTED_MAX]; /* the opened paths in `text`, in the map's arena */
    bool is_incomplete;
};

static void access_report_fini(struct access_report *report)
{
    hm_access_map_fini(&report->map);
    hm_buf_fini(&report->text);
}

static bool is_full(const struct access_report *report)
{
    return hm_access_map_is_exhausted(&report->map) || report->count == REPORTED_MAX ||
           report->text.size > RESTRICTIONS_BYTES_MAX;
}

/* ---- denials that only a retained rule causes ---- */

/* Returns true if, without the retained rules, the lists would admit only clients in `networks`. */
static bool is_implied(struct hm_access_map *map, const struct hm_access_lists *lists,
                       struct hm_bytes networks)
{
    return HM_FIND(lists->items, lists->count, list,
                   list->retained_by.size == 0 && hm_access_map_is_within(map, list, networks));
}

/* Returns a retained list of `lists` that neither set implies, or NULL. */
static const struct hm_access_list *find_retained_denial(struct hm_access_map *map,
                                                         const struct hm_access_lists *lists,
                                                         const struct hm_access_lists *others)
{
    HM_EACH(lists->items, lists->count, list) {
        bool is_retained = list->retained_by.size && !list->is_dormant;
        if (is_retained && !is_implied(map, lists, list->networks) &&
            !is_implied(map, others, list->networks)) {
            return list;
        }
    }
    return NULL;
}

/* Returns true if a line was added. `aliased` is the route that `path` matches after `strip`, or
 * NULL. */
static bool report_denied_path(struct access_report *report, const struct hm_access_site *site,
                               struct hm_bytes path, const struct hm_access_route *aliased)
{
    HM_LOCAL(hm_access_lists, routed);
    if (!hm_access_map_path(&report->map, site, path, &routed)) {
        return false;
    }
    if (aliased) {
        hm_access_map_alias(&report->map, site, path, aliased, &routed);
    }
    const struct hm_access_list *list = find_retained_denial(&report->map, &site->lists, &routed);
    if (!list) {
        list = find_retained_denial(&report->map, &routed, &site->lists);
    }
    if (!list || is_full(report)) {
        return false;
    }
    struct hm_retained_key key = hm_retained_key_parse(list->retained_by);
    hm_buf_printf(&report->text, "%.*s %s %s %.*s\n", HM_TEXT(site->name), key.service.text,
                  key.host.text, HM_TEXT(path));
    report->count++;
    return true;
}

/* Checks the paths below a prefix with `strip`. Returns true if a line was added. */
static bool report_denied_alias(struct access_report *report, const struct hm_access_site *site,
                                struct hm_bytes prefix)
{
    for (size_t i = 0; i < site->route_count && !is_full(report); i++) {
        HM_LOCAL(hm_buf, path);
        hm_buf_printf(&path, "%.*s%.*s", HM_TEXT(prefix), HM_TEXT(site->routes[i].route.prefix));
        if (report_denied_path(report, site, hm_buf_view(&path), &site->routes[i])) {
            return true;
        }
    }
    return false;
}

static void report_denied_site(struct access_report *report, struct hm_bytes name)
{
    HM_LOCAL(hm_access_site, site);
    if (!hm_access_map_site(&report->map, name, &site) ||
        report_denied_path(report, &site, WHOLE_SITE, NULL)) {
        return;
    }
    HM_EACH(site.routes, site.route_count, one) {
        if (report_denied_path(report, &site, one->route.prefix, NULL)) {
            return;
        }
    }
    HM_EACH(site.routes, site.route_count, one) {
        if (one->route.strips && report_denied_alias(report, &site, one->route.prefix)) {
            return;
        }
    }
}

/* Returns true if a retained allowlist can affect the routes of sites without retained rules. */
static bool has_affected_service(struct hm_access_map *map)
{
    HM_EACH(map->retained, map->retained_count, entry) {
        struct hm_bytes words = *entry;
        struct hm_name name;
        const struct hm_access_service *service =
            hm_text_name(&words, &name) ? hm_access_map_service(map, &name) : NULL;
        if (service && service->has_instances && hm_access_service_retained_by(service).size) {
            return true;
        }
    }
    return false;
}

void hm_retained_denials_on_request(struct hm_module_ctx *ctx,
                                    const struct hm_role_request *request)
{
    HM_LOCAL(access_report, report);
    hm_access_map_init(&report.map, ctx, &(struct hm_name){0});
    const struct hm_records *records = report.map.records;
    bool affects_routes = has_affected_service(&report.map);
    struct hm_range sites = hm_records_range(records, HM_SCOPE_VHOSTS);
    for (size_t i = sites.first; i < sites.end && report.map.retained_count && !is_full(&report);
         i++) {
        struct hm_range retained = hm_retained_records_of(records, records->items[i]->key);
        report.map.work++;
        if (affects_routes || retained.first < retained.end) {
            report_denied_site(&report, records->items[i]->key);
        }
    }
    hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&report.text)});
}

/* ---- the restrictions before a command ---- */

static void describe_lists(struct access_report *report, struct hm_bytes name, struct hm_bytes path,
                           const struct hm_access_lists *lists)
{
    HM_EACH(lists->items, lists->count, list) {
        if (!list->is_dormant && !is_full(report)) {
            hm_buf_printf(&report->text, "%.*s %.*s %.*s\n", HM_TEXT(name), HM_TEXT(path),
                          HM_TEXT(list->networks));
        }
    }
}

static void describe_path(struct access_report *report, const struct hm_access_site *site,
                          struct hm_bytes path)
{
    HM_LOCAL(hm_access_lists, lists);
    (void)hm_access_map_path(&report->map, site, path, &lists);
    describe_lists(report, site->name, path, &lists);
}

static void describe_site(struct access_report *report, struct hm_bytes name, bool omits_whole_site,
                          struct hm_bytes paths)
{
    HM_LOCAL(hm_access_site, site);
    if (!hm_access_map_site(&report->map, name, &site)) {
        return;
    }
    if (!omits_whole_site) {
        describe_lists(report, site.name, WHOLE_SITE, &site.lists);
    }
    HM_EACH(site.routes, site.route_count, one) {
        describe_path(report, &site, one->route.prefix);
    }
    for (struct hm_bytes rest = paths, path; (path = hm_text_word(&rest)).size;) {
        describe_path(report, &site, path);
    }
}

static void describe_all_sites(struct access_report *report)
{
    const struct hm_records *records = report->map.records;
    struct hm_range sites = hm_records_range(records, HM_SCOPE_VHOSTS);
    for (size_t i = sites.first; i < sites.end && !is_full(report); i++) {
        describe_site(report, records->items[i]->key, false, hm_bytes_of_text(""));
    }
}

static void describe_service(struct access_report *report, const struct hm_name *name,
                             bool omits_whole_sites, struct hm_bytes paths)
{
    const struct hm_access_service *service = hm_access_map_service(&report->map, name);
    for (size_t i = 0; i < service->site_count && !is_full(report); i++) {
        describe_site(report, service->sites[i], omits_whole_sites, paths);
    }
    describe_lists(report, hm_name_bytes(name), hm_bytes_of_text(ALL_ROUTES), &service->lists);
    if (service->lists.count == 0 &&
        hm_access_map_is_absent_and_restricted(&report->map, service)) {
        hm_buf_printf(&report->text, "%s " ALL_ROUTES "\n", name->text);
    }
}

static void load_service(void *map, const struct hm_module_instance *instance)
{
    const struct hm_service *config = hm_module_hosts_service(instance);
    if (config->vhosts_count) {
        (void)hm_access_map_service(map, &config->name);
    }
}

/* Adds the services for which a host announces or has retained rules to the map. */
static void load_host_services(struct hm_access_map *map, const struct hm_name *host)
{
    hm_module_host_instances(map->ctx, host, load_service, map);
    struct hm_range all = hm_records_range(map->records, HM_SCOPE_RETAINED_RULES);
    for (size_t i = all.first; i < all.end; i++) {
        struct hm_retained_key key = hm_retained_key_parse(map->records->items[i]->key);
        if (hm_name_equal_nocase(&key.host, host)) {
            (void)hm_access_map_service(map, &key.service);
        }
    }
}

static void describe_services(struct access_report *report, struct hm_bytes scope,
                              const struct hm_name *name, struct hm_bytes paths)
{
    (void)hm_access_map_service(&report->map, name);
    if (hm_text_is(scope, HM_RESTRICTIONS_OF_HOST)) {
        load_host_services(&report->map, name);
    }
    size_t count = report->map.service_count; /* the map also loads the targets of routes */
    for (size_t i = 0; i < count && !is_full(report); i++) {
        describe_service(report, &report->map.services[i]->name,
                         hm_text_is(scope, HM_RESTRICTIONS_OF_ROUTES), paths);
    }
}

static bool has_records(const struct hm_module_ctx *ctx, const char *scope)
{
    return hm_role_next_record(ctx, scope, &(size_t){0}) != NULL;
}

void hm_restrictions_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    HM_LOCAL(access_report, report);
    struct hm_bytes words = request->body;
    struct hm_bytes scope = hm_text_word(&words);
    struct hm_name name;
    if (!hm_text_name(&words, &name)) {
        hm_module_reply(ctx, request->token, &(struct hm_reply){.status = HM_BAD_ARGUMENT});
        return;
    }
    if (!has_records(ctx, HM_SCOPE_VHOST_ALLOWLISTS) &&
        !has_records(ctx, HM_SCOPE_RETAINED_RULES) && !has_records(ctx, HM_SCOPE_SITES)) {
        hm_module_reply(ctx, request->token, &(struct hm_reply){0});
        return;
    }
    hm_access_map_init(&report.map, ctx, &(struct hm_name){0});
    if (hm_text_is(scope, HM_RESTRICTIONS_OF_CLUSTER)) {
        describe_all_sites(&report);
    } else {
        describe_services(&report, scope, &name, words);
    }
    if (is_full(&report)) {
        hm_buf_append_text(&report.text, INCOMPLETE "\n");
    }
    hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&report.text)});
}

/* ---- the paths that a command has opened ---- */

/* Returns true if the lists admit only clients in `networks`. An empty `networks` stands for the
 * unknown allowlist of an absent service, which any list continues. */
static bool is_still_restricted(struct hm_access_map *map, const struct hm_access_lists *lists,
                                struct hm_bytes networks)
{
    return HM_FIND(lists->items, lists->count, list,
                   !list->is_dormant &&
                       (networks.size == 0 || hm_access_map_is_within(map, list, networks)));
}

static void report_opened_path(struct access_report *report, const struct hm_access_site *site,
                               struct hm_bytes path, struct hm_bytes networks)
{
    HM_LOCAL(hm_access_lists, routed);
    HM_LOCAL(hm_buf, url);
    struct hm_access_map *map = &report->map;
    if (!hm_access_map_path(map, site, path, &routed) ||
        is_still_restricted(map, &routed, networks)) {
        return;
    }
    /* The list of the whole site does not continue the unknown list of a route's target. */
    if (networks.size && is_still_restricted(map, &site->lists, networks)) {
        return;
    }
    hm_buf_printf(&url, "%.*s%.*s", HM_TEXT(site->name), HM_TEXT(path));
    if (is_full(report) ||
        HM_FIND(report->paths, report->count, known, hm_bytes_equal(*known, hm_buf_view(&url)))) {
        return;
    }
    report->paths[report->count++] = hm_arena_copy(&map->arena, hm_buf_view(&url));
    if (networks.size == 0 && site->lists.count) {
        hm_buf_printf(&report->text,
                      "%s had its own IP allowlist, and is now open to all clients of the site\n",
                      hm_buf_text(&url));
    } else if (routed.count || site->lists.count) {
        hm_buf_printf(&report->text,
                      "%s is now open to more clients: the IP allowlist %.*s no longer applies\n",
                      hm_buf_text(&url), HM_TEXT(networks));
    } else {
        hm_buf_printf(
            &report->text,
            "%s was restricted by an IP allowlist, and is now open to all clients. To restrict it "
            "independently of its instances, see `hivemind help declared-sites`\n",
            hm_buf_text(&url));
    }
}

static void report_opened_routes(struct access_report *report, const struct hm_name *target,
                                 struct hm_bytes networks)
{
    struct hm_access_map *map = &report->map;
    const struct hm_access_service *service = hm_access_map_service(map, target);
    if (is_still_restricted(map, &service->lists, networks) ||
        hm_access_map_is_absent_and_restricted(map, service)) {
        return;
    }
    struct hm_range sites = hm_records_range(map->records, HM_SCOPE_VHOSTS);
    for (size_t i = sites.first; i < sites.end && !is_full(report); i++) {
        HM_LOCAL(hm_access_site, site);
        if (!hm_access_map_site(map, map->records->items[i]->key, &site) ||
            hm_name_equal_nocase(&site.owner, target)) {
            continue;
        }
        HM_EACH(site.routes, site.route_count, one) {
            if (hm_name_equal_nocase(&one->route.target, target)) {
                report_opened_path(report, &site, one->route.prefix, networks);
            }
        }
    }
}

static void review_restriction(struct access_report *report, struct hm_bytes line)
{
    HM_LOCAL(hm_access_site, site);
    struct hm_name service;
    if (hm_text_is(line, INCOMPLETE)) {
        report->is_incomplete = true;
        return;
    }
    struct hm_bytes name = hm_text_word(&line);
    struct hm_bytes path = hm_text_word(&line);
    struct hm_bytes networks = hm_text_word(&line);
    if (hm_text_is(path, ALL_ROUTES) && hm_text_name(&name, &service)) {
        report_opened_routes(report, &service, networks);
    } else if (path.size && hm_access_map_site(&report->map, name, &site)) {
        report_opened_path(report, &site, path, networks);
    }
}

void hm_opened_paths_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    HM_LOCAL(access_report, report);
    struct hm_bytes rest = request->body, line;
    struct hm_name index, host = {0};
    if (rest.size > 2 * RESTRICTIONS_BYTES_MAX || !hm_text_line(&rest, &line) ||
        !hm_text_name(&line, &index)) {
        hm_module_reply(ctx, request->token, &(struct hm_reply){.status = HM_BAD_ARGUMENT});
        return;
    }
    if (hm_module_index(ctx) < strtoull(index.text, NULL, 10)) {
        hm_module_reply(ctx, request->token, &(struct hm_reply){.status = HM_BUSY});
        return;
    }
    (void)!hm_text_name(&line, &host);
    hm_access_map_init(&report.map, ctx, &host);
    while (!is_full(&report) && hm_text_line(&rest, &line)) {
        review_restriction(&report, line);
    }
    if (report.is_incomplete || is_full(&report)) {
        hm_buf_append_text(
            &report.text,
            "not all restricted paths were examined, so this command may have opened others\n");
    }
    hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&report.text)});
}
