#include "modules/roles/http/routes/site_report.h"

#include "core/plugin_host/output/json.h"
#include "core/service/availability_text.h"
#include "modules/lib/problems/paused_services.h"
#include "modules/roles/http/routes/erring_instances.h"
#include "modules/roles/http/routes/site_certificates.h"
#include "modules/roles/http/routes/stopping_hosts.h"

#include <hivemind/json.h>

#include <string.h>

static constexpr size_t INSTANCES_MAX = 200; /* listed for each service of a site */

/* ---- the services of the sites ---- */

static struct hm_used_service *find_service(const struct hm_site_report *report,
                                            const struct hm_name *name)
{
    const json_t *position = json_object_get(report->service_positions, hm_name_lower(name).text);
    return position ? &report->services[json_integer_value(position)] : nullptr;
}

static void add_use(struct hm_site_report *report, const struct hm_name_rules *rules,
                    const struct hm_name *name)
{
    if (!find_service(report, name)) {
        json_object_set_new_nocheck(report->service_positions, hm_name_lower(name).text,
                                    hm_json_number(report->service_count));
        HM_APPEND(report->services, report->service_count) =
            (struct hm_used_service){.stopping_hosts = json_object()};
    }
    struct hm_used_service *service = find_service(report, name);
    const struct hm_destination destination = hm_name_rules_destination(rules, name);
    const enum hm_site_role role = destination.name.size ? HM_SITE_ROLE_SITE : HM_SITE_ROLE_ROUTE;
    HM_EACH(service->selections, HM_COUNT(service->selections), selection) {
        if (destination.traits & HM_SITE_DECLARED) {
            hm_service_availability_declare(selection, rules->site.name, role);
        }
        hm_service_availability_grant(selection, rules->site.name, destination.traits);
    }
    if (hm_bytes_equal(rules->site.name, report->detailed.site.name)) {
        json_object_set_new_nocheck(report->instances, hm_name_lower(name).text,
                                    json_pack("{s:[], s:i}", "listed", "omitted", 0));
    }
}

static void add_uses(struct hm_site_report *report, const struct hm_listed_site *entry)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_name_rules rules = hm_site_inventory_rules(report->inventory, entry, &arena);
    if (rules.target.size || hm_site_only_redirects(&rules.site)) {
        return;
    }
    add_use(report, &rules, &rules.site.service);
    HM_EACH(rules.site.routes, rules.site.routes_count, route) {
        if (route->service.size) {
            add_use(report, &rules, &route->service);
        }
    }
    const struct hm_name *service;
    for (size_t cursor = 0; (service = hm_site_next_login_service(&rules.site, &cursor));) {
        add_use(report, &rules, service);
    }
}

void hm_site_report_init(struct hm_site_report *report, const struct hm_site_inventory *inventory,
                         const struct hm_listed_site *detailed)
{
    *report = (struct hm_site_report){.inventory = inventory,
                                      .guards = hm_site_inventory_list_guards(inventory),
                                      .service_positions = json_object(),
                                      .instances = json_object()};
    if (detailed) {
        report->detailed = hm_site_inventory_rules(inventory, detailed, &report->arena);
    }
    HM_EACH(inventory->entries, inventory->count, entry) {
        add_uses(report, entry);
    }
}

static void free_service(struct hm_used_service *service)
{
    HM_EACH(service->selections, HM_COUNT(service->selections), selection) {
        hm_service_availability_fini(selection);
    }
    json_decref(service->stopping_hosts);
    json_decref(service->erring_addresses);
}

void hm_site_report_fini(struct hm_site_report *report)
{
    HM_FREE_ALL(report->services, report->service_count, service, free_service(service));
    json_decref(report->stopping_hosts);
    json_decref(report->guards);
    json_decref(report->service_positions);
    json_decref(report->instances);
    json_decref(report->errors);
    json_decref(report->pauses);
    json_decref(report->certificates);
    hm_arena_fini(&report->arena);
}

/* ---- the state of the cluster ---- */

void hm_site_report_prepare(struct hm_site_report *report, const struct hm_cluster_survey *survey)
{
    const struct hm_bytes errors = survey->service_errors;
    report->stopping_hosts = hm_stopping_hosts_list(&survey->members);
    report->errors =
        errors.size ? json_loadb((const char *)errors.data, errors.size, 0, nullptr) : nullptr;
}

json_t *hm_site_report_list_failing(const struct hm_site_report *report)
{
    const json_t *wanted =
        report->detailed.site.name.size ? report->instances : report->service_positions;
    json_t *names = json_array();
    const char *name;
    json_t *versions;
    json_object_foreach(json_object_get(report->errors, "failing"), name, versions) {
        if (json_object_get(wanted, name)) {
            json_array_append_new(names, json_string(name));
        }
    }
    return names;
}

void hm_site_report_add_figures(struct hm_site_report *report, const char *service,
                                struct hm_bytes reply)
{
    const struct hm_name name = hm_name_of(service);
    find_service(report, &name)->erring_addresses = hm_erring_instances_read(reply);
}

void hm_site_report_name_needs(const struct hm_site_report *report, struct hm_summary_needs *needs)
{
    const bool is_detailed = report->detailed.site.name.size > 0;
    needs->services = json_incref(is_detailed ? report->instances : report->service_positions);
    needs->detailed_hosts = json_incref(report->stopping_hosts);
    needs->detailed_services = json_copy(report->instances);
    const char *name;
    json_t *position;
    json_object_foreach(report->service_positions, name, position) {
        if (report->services[json_integer_value(position)].erring_addresses) {
            json_object_set_new_nocheck(needs->detailed_services, name, json_true());
        }
    }
}

static json_t *describe_instance(const struct hm_site_report *report,
                                 const struct hm_instance_view *instance)
{
    enum hm_severity severity = hm_severity_of_instance(instance);
    struct hm_bytes reason = instance->reason;
    if (severity == HM_SEVERITY_OK && hm_host_set_has(report->stopping_hosts, &instance->host)) {
        severity = HM_SEVERITY_INFO;
        reason = hm_bytes_of_text("the host is stopping");
    }
    return json_pack("{s:o, s:o, s:s, s:o}", "host", hm_json_name(&instance->host), "addr",
                     hm_json_addr(&instance->addr), "severity", hm_severity_name(severity),
                     "reason", hm_json_text(reason));
}

static void list_instance(const struct hm_site_report *report,
                          const struct hm_instance_view *instance, bool is_service_declared)
{
    json_t *list = json_object_get(report->instances, hm_name_lower(&instance->service).text);
    if (!list) {
        return;
    }
    const struct hm_destination destination =
        hm_name_rules_destination(&report->detailed, &instance->service);
    const struct hm_instance_scope scope =
        hm_instance_scope_of(instance->tags, instance->tags_count, instance->vhosts,
                             instance->vhosts_count, is_service_declared);
    if (!hm_instance_serves(&scope, &destination)) {
        return;
    }
    json_t *listed = json_object_get(list, "listed");
    json_t *omitted = json_object_get(list, "omitted");
    if (json_array_size(listed) == INSTANCES_MAX) {
        json_integer_set(omitted, json_integer_value(omitted) + 1);
        return;
    }
    json_array_append_new(listed, describe_instance(report, instance));
}

static void add_instance(const struct hm_site_report *report, struct hm_used_service *service,
                         const struct hm_instance_view *instance)
{
    const struct hm_instance_facts facts = hm_instance_facts_of_view(instance);
    struct hm_split split;
    (void)hm_split_read(instance->split, &split, nullptr);
    hm_service_availability_add(&service->selections[HM_INSTANCES_ALL], &facts, &split);
    if (hm_erring_instances_have(service->erring_addresses, instance)) {
        hm_service_availability_add(&service->selections[HM_INSTANCES_ERRING], &facts, &split);
    }
    if (json_object_size(report->stopping_hosts) == 0) {
        return;
    }
    if (!hm_host_set_has(report->stopping_hosts, &instance->host)) {
        hm_service_availability_add(&service->selections[HM_INSTANCES_STAYING], &facts, &split);
    } else if (hm_instance_view_works(instance)) {
        hm_host_set_add(service->stopping_hosts, &instance->host);
    }
}

void hm_site_report_add_page(struct hm_site_report *report, const struct hm_instances_reply *page)
{
    HM_EACH(page->instances, page->instances_count, instance) {
        struct hm_used_service *service = find_service(report, &instance->service);
        if (service) {
            add_instance(report, service, instance);
            list_instance(report, instance, service->selections[HM_INSTANCES_ALL].is_declared);
        }
    }
}

void hm_site_report_add_survey(struct hm_site_report *report, struct hm_cluster_survey *survey,
                               uint64_t now_ms)
{
    report->proxies = hm_proxy_state_find(survey, now_ms);
    report->has_instances = !survey->errors[HM_SURVEY_SERVICES];
    report->pauses = json_incref(survey->pauses);
}

/* ---- states ---- */

/* The texts are static, and the report owns the JSON values. */
struct state {
    enum hm_severity severity;
    const char *text;
    const char *reason;
    const json_t *pause;    /* the cause of the state "paused" */
    json_t *stopping_hosts; /* the cause of the state "stopping", in place of `reason` */
};

static struct hm_availability evaluate_site(const struct hm_used_service *service,
                                            enum hm_instance_selection selection,
                                            struct hm_bytes site)
{
    return hm_service_availability_of(&service->selections[selection], site);
}

static bool has_errors(const struct hm_site_report *report, const struct hm_name *name,
                       struct hm_bytes site)
{
    if (!json_object_get(json_object_get(report->errors, "failing"), hm_name_lower(name).text)) {
        return false;
    }
    const struct hm_used_service *service = find_service(report, name);
    return !service->erring_addresses ||
           evaluate_site(service, HM_INSTANCES_ERRING, site).best_rank != HM_RANK_NONE;
}

/* For a site that works. Returns true if all its working instances are on stopping hosts. */
static bool is_stopping(const struct hm_used_service *service, struct hm_bytes site)
{
    return json_object_size(service->stopping_hosts) > 0 &&
           evaluate_site(service, HM_INSTANCES_STAYING, site).verdict == HM_VERDICT_UNAVAILABLE;
}

static struct state judge_stopping(const struct hm_used_service *service)
{
    return (struct state){HM_SEVERITY_INFO, "stopping", .stopping_hosts = service->stopping_hosts};
}

static struct state judge_service(const struct hm_site_report *report,
                                  const struct hm_name_rules *rules, const struct hm_name *name)
{
    if (!report->has_instances) {
        return (struct state){HM_SEVERITY_WARNING, "unknown", "cannot list the instances"};
    }
    const struct hm_used_service *service = find_service(report, name);
    const struct hm_availability result =
        evaluate_site(service, HM_INSTANCES_ALL, rules->site.name);
    enum hm_severity severity = hm_severity_of_verdict(result.verdict, result.cause);
    if (result.verdict == HM_VERDICT_UNAVAILABLE) {
        return (struct state){severity, "unavailable", hm_cause_text(result.cause)};
    }
    if (is_stopping(service, rules->site.name)) {
        return judge_stopping(service);
    }
    if (has_errors(report, name, rules->site.name)) {
        return (struct state){HM_SEVERITY_WARNING, "errors", "the service returns errors"};
    }
    if (result.verdict == HM_VERDICT_FALLBACK) {
        return (struct state){severity, "degraded", "the preferred instances are not available"};
    }
    return (struct state){severity, "available", ""};
}

static struct state judge_pause(const json_t *pause, const char *reason)
{
    if (hm_paused_service_is_overdue(pause)) {
        return (struct state){HM_SEVERITY_CRITICAL, "paused", "the planned end has passed", pause};
    }
    return (struct state){HM_SEVERITY_WARNING, "paused", reason, pause};
}

static struct state judge_backend(const struct hm_site_report *report,
                                  const struct hm_name_rules *rules, struct hm_bytes path)
{
    const struct hm_site_declaration *site = &rules->site;
    if (rules->target.size || hm_site_redirects_path(site, path)) {
        return (struct state){HM_SEVERITY_OK, "redirects", ""};
    }
    const struct hm_name *service = hm_site_service_of(site, hm_site_find_route(site, path));
    const struct hm_site_login *login = hm_site_find_login(site, path).login;
    const json_t *pause = hm_paused_services_find(report->pauses, service);
    if (pause) {
        return judge_pause(pause, "the service is in maintenance");
    }
    const bool has_login_service = hm_site_login_kind(login) == HM_LOGIN_SERVICE;
    pause = has_login_service ? hm_paused_services_find(report->pauses, &login->service) : nullptr;
    if (pause) {
        return judge_pause(pause, "the login service is in maintenance");
    }
    const struct state state = judge_service(report, rules, service);
    if (!has_login_service || !report->has_instances || state.severity == HM_SEVERITY_CRITICAL) {
        return state;
    }
    const struct hm_used_service *login_service = find_service(report, &login->service);
    const struct hm_availability result =
        evaluate_site(login_service, HM_INSTANCES_ALL, site->name);
    if (result.verdict == HM_VERDICT_UNAVAILABLE) {
        return (struct state){HM_SEVERITY_CRITICAL, "login unavailable",
                              hm_cause_text(result.cause)};
    }
    if (state.severity == HM_SEVERITY_OK && is_stopping(login_service, site->name)) {
        return judge_stopping(login_service);
    }
    return state;
}

static struct state judge_path(const struct hm_site_report *report,
                               const struct hm_name_rules *rules, struct hm_bytes path)
{
    static const struct state proxy_states[] = {
        [HM_PROXIES_UNRESPONSIVE] = {HM_SEVERITY_WARNING, "unknown", "nginx does not respond"},
        [HM_PROXIES_STOPPING] = {HM_SEVERITY_INFO, "stopping", "nginx is stopping"},
        [HM_PROXIES_DOWN] = {HM_SEVERITY_CRITICAL, "down", "no nginx is running: start nginx"},
        [HM_PROXIES_ABSENT] = {HM_SEVERITY_INFO, "no nginx", "no nginx node serves sites"},
        [HM_PROXIES_UNKNOWN] = {HM_SEVERITY_WARNING, "unknown", "cannot list the nginx nodes"},
    };
    const struct state backend = judge_backend(report, rules, path);
    const struct state *proxy = &proxy_states[report->proxies];
    bool is_proxy_cause =
        report->proxies != HM_PROXIES_RUNNING && proxy->severity >= backend.severity;
    return is_proxy_cause ? *proxy : backend;
}

/* A site whose root works is at most degraded. */
static struct state judge_site(const struct hm_site_report *report,
                               const struct hm_listed_site *entry,
                               const struct hm_name_rules *rules, const json_t *certificate)
{
    if (entry->source == HM_SITE_SOURCE_RESERVED) {
        return (struct state){HM_SEVERITY_INFO, "reserved", "its instances were deregistered"};
    }
    const struct state root = judge_path(report, rules, hm_bytes_of_text("/"));
    bool has_expired = strcmp(hm_json_text_at(certificate, "state"), "expired") == 0;
    if (has_expired && root.severity != HM_SEVERITY_CRITICAL) {
        return (struct state){HM_SEVERITY_CRITICAL, "certificate expired", "clients refuse HTTPS"};
    }
    if (root.severity != HM_SEVERITY_OK) {
        return root;
    }
    struct state state = root;
    HM_EACH(rules->site.routes, rules->site.routes_count, route) {
        const struct state path = judge_path(report, rules, route->prefix);
        if (path.stopping_hosts) {
            state = path; /* no warning, because the route may still work */
        } else if (path.severity != HM_SEVERITY_OK) {
            return (struct state){HM_SEVERITY_WARNING, "degraded", "a route does not work fully"};
        }
    }
    return state;
}

/* ---- JSON ---- */

static json_t *describe_state(struct state state)
{
    HM_LOCAL(hm_buf, reason);
    if (state.stopping_hosts) {
        hm_stopping_hosts_describe(state.stopping_hosts, &reason);
    } else {
        hm_buf_append_text(&reason, state.reason);
    }
    return json_pack("{s:s, s:s, s:s, s:o?}", "severity", hm_severity_name(state.severity), "state",
                     state.text, "reason", hm_buf_text(&reason), "pause",
                     json_deep_copy(state.pause));
}

static json_t *describe_path(const struct hm_site_report *report, const struct hm_name_rules *rules,
                             struct hm_bytes path)
{
    const struct hm_site_declaration *site = &rules->site;
    const struct hm_declared_route *route = hm_site_find_route(site, path);
    const struct hm_site_login *login = hm_site_find_login(site, path).login;
    const struct hm_bytes target =
        rules->target.size ? rules->target : hm_site_find_redirect(site, path).target;
    HM_LOCAL(hm_buf, clients);
    hm_name_rules_find_clients(rules, report->guards, path, &clients);
    json_t *json = describe_state(judge_path(report, rules, path));
    json_object_update_new(
        json, json_pack("{s:o, s:s, s:b, s:o, s:o, s:s}", "prefix", hm_json_text(path), "service",
                        target.size ? "" : hm_site_service_of(site, route)->text, "strip",
                        route && route->strip, "redirect", hm_json_text(target), "clients",
                        hm_site_allow_to_json(hm_buf_view(&clients)), "login",
                        login ? login->service.text : ""));
    json_t *users = json_array();
    struct hm_bytes rest = login ? login->users : (struct hm_bytes){};
    for (struct hm_site_user user; hm_site_text_next_entry(&rest, &user.name, &user.digest);) {
        json_array_append_new(users, hm_json_text(user.name));
    }
    json_object_set_new(json, "users", users);
    json_object_set_new(json, "denied",
                        site->options.deny.size ? hm_site_allow_to_json(site->options.deny)
                                                : json_array());
    return json;
}

json_t *hm_site_report_describe(const struct hm_site_report *report,
                                const struct hm_listed_site *entry, uint64_t now_ms)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_name_rules rules = hm_site_inventory_rules(report->inventory, entry, &arena);
    json_t *paths = json_pack("[o]", describe_path(report, &rules, hm_bytes_of_text("/")));
    HM_EACH(rules.site.routes, rules.site.routes_count, route) {
        json_array_append_new(paths, describe_path(report, &rules, route->prefix));
    }
    struct hm_bytes guards = hm_name_rules_guards(&rules, report->guards);
    for (struct hm_guard guard; hm_guards_next(&guards, &guard);) {
        if (!hm_text_is(guard.prefix, "/")) {
            json_array_append_new(paths, describe_path(report, &rules, guard.prefix));
        }
    }
    json_t *certificate =
        hm_site_certificates_describe(report->certificates, entry->site.name, now_ms);
    json_t *json = describe_state(judge_site(report, entry, &rules, certificate));
    json_object_set_new(json, "certificate", certificate);
    json_object_set_new(json, "guard_warning", json_string(""));
    json_object_update_new(json,
                           json_pack("{s:o, s:s, s:b, s:o}", "name", hm_json_text(entry->site.name),
                                     "source", hm_site_source_name(entry->source), "private_name",
                                     hm_name_rules_refuse_public_peers(&rules), "paths", paths));
    return json;
}
