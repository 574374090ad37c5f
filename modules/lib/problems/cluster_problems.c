#include "modules/lib/problems/cluster_problems.h"

#include "core/service/availability_text.h"
#include "core/sites/site_advice.h"
#include "core/state/authorization/authorization.h"
#include "core/state/membership/departures.h"
#include "core/state/membership/feature_gate.h"
#include "core/state/membership/feature_hold.h"
#include "core/wire/member_states.h"
#include "core/wire/node_conditions.h"
#include "modules/lib/output/service_errors.h"
#include "modules/lib/problems/failed_nodes.h"
#include "modules/lib/problems/paused_services.h"
#include "modules/lib/problems/problem_tracking.h"
#include "modules/lib/problems/undecided_rules.h"
#include "modules/lib/problems/voter_state.h"

#include <hivemind/json.h>
#include <hivemind/sites.h>

#include <stdio.h>
#include <string.h>

struct report {
    struct hm_problem_list list;
    struct hm_cluster_survey *survey;
    struct hm_name own; /* the surveyed node */
    struct hm_failed_node *failed;
    size_t failed_count;
    uint64_t now_ms; /* Unix milliseconds */
};

static const char *describe_outage(const struct hm_departure *node)
{
    if (node->reason == HM_REMOVAL_EXCLUDED) {
        return "has not rejoined since a restore or recovery";
    }
    return node->reason == HM_REMOVAL_STOPPED ? "was shut down" : "failed";
}

/* A restore removes nodes with the time of the backup, when they may still have been running. */
static const char *describe_dated_outage(const struct hm_departure *node, struct hm_buf *out)
{
    hm_buf_append_text(out, describe_outage(node));
    if (node->reason != HM_REMOVAL_EXCLUDED) {
        hm_buf_printf(out, " at %s", HM_TIME_TEXT(node->time_ms));
    }
    return hm_buf_text(out);
}

/* Returns what clients lose without a node of the module's role, or NULL if they lose nothing. */
static const char *find_outage_text(const struct hm_control_hooks *hooks)
{
    return hooks->role && hooks->problems ? hooks->problems->outage : NULL;
}

/* ---- the surveyed node and the control plane ---- */

static void check_reachability(struct report *report)
{
    const struct hm_cluster_survey *survey = report->survey;
    /* All other readers of the list report an unresponsive node themselves. */
    if (survey->is_for_alerts && survey->errors[HM_SURVEY_STATUS]) {
        hm_problem_list_add(&report->list, HM_PROBLEM_NODE_UNHEALTHY, "",
                            "the node that sends the alerts does not respond");
        hm_problem_set_detail(&report->list,
                              "no other problem is detected until the node responds");
        hm_problem_set_command(&report->list, NULL, "systemctl status hivemind");
        hm_problem_list_track(&report->list, "id", "local_node");
    } else if (survey->errors[HM_SURVEY_CONTROL] && !hm_cluster_survey_lacks_quorum(survey)) {
        hm_problem_list_add(&report->list, HM_PROBLEM_CONTROL_UNREACHABLE, "",
                            "node %s cannot reach the control plane", report->own.text);
        hm_problem_set_detail(&report->list, "%s", survey->errors[HM_SURVEY_CONTROL]);
        hm_problem_set_command(&report->list, &report->own, "hivemind doctor");
        hm_problem_list_track(&report->list, "id", HM_PROBLEM_ID_CONTROL_PLANE);
    }
}

static void check_health(struct report *report)
{
    const struct hm_cluster_survey *survey = report->survey;
    const struct hm_status_reply *status = &survey->status;
    if (hm_cluster_survey_lacks_quorum(survey)) {
        hm_problem_list_add(&report->list, HM_PROBLEM_NO_QUORUM, "",
                            "the control plane has no quorum");
        hm_problem_set_detail(
            &report->list, "start the control nodes that are down. Until then no node can join or "
                           "be removed, and the last known data is served. If the nodes are "
                           "permanently lost, see `hivemind help recovery`");
        hm_problem_set_command(&report->list, NULL, "hivemind control status");
        hm_problem_list_track(&report->list, "id", HM_PROBLEM_ID_CONTROL_PLANE);
    } else if (status->status != HM_OK || (hm_node_conditions_read(status) & HM_NODE_HAS_WARNING)) {
        bool is_healthy = status->status == HM_OK;
        hm_problem_list_add(&report->list,
                            is_healthy ? HM_PROBLEM_NODE_WARNING : HM_PROBLEM_NODE_UNHEALTHY,
                            report->own.text, "node %s %s", report->own.text,
                            is_healthy ? "reports a warning" : "is not healthy");
        hm_problem_set_detail(&report->list, "%.*s", HM_TEXT(status->verdict));
        if (!is_healthy && !hm_cluster_survey_has_quorum(survey)) {
            hm_problem_list_track(&report->list, "id", HM_PROBLEM_ID_CONTROL_PLANE);
        }
        hm_problem_set_command(&report->list, &report->own, "hivemind doctor");
    }
}

/* Only a control node has the older members in its status, so the list of members decides. */
static void check_releases(struct report *report)
{
    const struct hm_members_reply *all = &report->survey->members;
    const struct hm_member_view *own =
        HM_FIND(all->members, all->members_count, view,
                hm_name_equal_nocase(&view->member.name, &report->own));
    struct hm_outdated_members older = {};
    HM_EACH(all->members, all->members_count, view) {
        if (own &&
            hm_member_supported_level(&view->member) < hm_member_supported_level(&own->member)) {
            hm_outdated_members_add(&older, &view->member.name);
        }
    }
    if (older.total) {
        HM_LOCAL(hm_buf, names);
        hm_outdated_members_print(&older, &names);
        hm_problem_list_add(&report->list, HM_PROBLEM_OLDER_RELEASE, "",
                            "some members run an older release");
        hm_problem_set_detail(&report->list, "%s", hm_buf_text(&names));
    }
}

/* Gives a failure the ID of the problem whose symptom it is, so that one outage sends one alert.
 * `subject` is the key of the status field without its prefix. */
static void track_failure(struct report *report, struct hm_bytes subject)
{
    const struct hm_control_sides *modules = report->survey->modules;
    struct hm_bytes name = subject;
    struct hm_bytes kind = hm_text_word(&name);
    name = hm_text_word(&name);
    bool is_role_outage =
        hm_text_is(kind, "role") &&
        HM_FIND(modules->items, modules->count, module,
                find_outage_text(module->hooks) && hm_text_is(name, module->hooks->role));
    if (is_role_outage) {
        hm_problem_list_track(&report->list, "id", "role_down:%.*s", HM_TEXT(name));
    } else if (hm_text_is(kind, "log") && hm_cluster_survey_lacks_quorum(report->survey)) {
        hm_problem_list_track(&report->list, "id", HM_PROBLEM_ID_CONTROL_PLANE);
    } else {
        hm_problem_list_track(&report->list, "id", "role_failing:%s",
                              hm_json_text_at(report->list.last, "title"));
    }
}

/* Roles report their own failures as status fields, with a command that the node has quoted. */
static void check_failing_roles(struct report *report)
{
    const struct hm_status_reply *status = &report->survey->status;
    const size_t skipped = strlen(HM_STATUS_FIELD_FAILING);
    HM_EACH(status->details, status->details_count, field) {
        if (!hm_bytes_has_prefix(field->key, hm_bytes_of_text(HM_STATUS_FIELD_FAILING))) {
            continue;
        }
        char *value = (char *)hm_arena_copy(&report->survey->arena, field->value).data;
        char *separator = strstr(value, "; ");
        if (separator) {
            hm_problem_list_add(&report->list, HM_PROBLEM_ROLE_FAILING, "", "%.*s",
                                (int)(field->key.size - skipped),
                                (const char *)field->key.data + skipped);
            hm_problem_set_detail(&report->list, "%.*s", (int)(separator - value), value);
            hm_problem_list_set_raw_command(&report->list, &report->own, separator + 2);
            track_failure(report,
                          (struct hm_bytes){field->key.data + skipped, field->key.size - skipped});
        }
    }
}

static void check_queries(struct report *report)
{
    static const char *const topics[HM_SURVEY_ROLES] = {
        [HM_SURVEY_STATUS] = "node status",
        [HM_SURVEY_CONTROL] = "control plane",
        [HM_SURVEY_MEMBERS] = "members",
        [HM_SURVEY_SERVICES] = "services",
        [HM_SURVEY_DEPARTURES] = "departed machines",
        [HM_SURVEY_TOKENS] = "join tokens",
        [HM_SURVEY_BROKEN_ROUTES] = "routes",
        [HM_SURVEY_TOKEN_LIFETIMES] = "lifetimes of the join tokens",
        [HM_SURVEY_UNDECIDED_RULES] = "rules that nginx keeps after a restore",
        [HM_SURVEY_PAUSES] = "paused services",
        [HM_SURVEY_SPLITS] = "traffic splits",
        [HM_SURVEY_TRAFFIC] = "traffic figures",
        [HM_SURVEY_SITES] = "outages",
    };
    for (size_t step = 0; step < HM_SURVEY_ROLES; step++) {
        if (report->survey->errors[step]) {
            hm_problem_list_add(&report->list, HM_PROBLEM_QUERY_FAILED, "", "cannot query the %s",
                                topics[step]);
            hm_problem_set_detail(&report->list, "%s", report->survey->errors[step]);
        }
    }
}

/* ---- other nodes ---- */

/* True for the node in the nginx of a machine whose daemon has failed too. */
static bool is_nginx_of_failed_machine(const struct report *report, const struct hm_name *name)
{
    struct hm_name machine;
    return hm_authorization_is_nginx_name(name, &machine) &&
           HM_FIND(report->failed, report->failed_count, node,
                   hm_name_equal_nocase(&node->departure->name, &machine));
}

static void report_absent_node(struct report *report, const struct hm_departure *node)
{
    const char *name = node->name.text;
    if (hm_failed_node_may_be_rebooting(node, report->now_ms)) {
        hm_problem_list_add(&report->list, HM_PROBLEM_NODE_STOPPED, name, "node %s was shut down",
                            name);
        hm_problem_set_detail(&report->list, "it stopped gracefully at %s, and may be rebooting",
                              HM_TIME_TEXT(node->time_ms));
        return;
    }
    hm_problem_list_add(&report->list, HM_PROBLEM_NODE_FAILED, name, "node %s is down", name);
    HM_LOCAL(hm_buf, outage);
    hm_problem_set_detail(&report->list,
                          "it %s. Start or replace the node. If it was retired, run "
                          "`hivemind forget %s`",
                          describe_dated_outage(node, &outage), name);
    hm_problem_set_command(&report->list, NULL, "hivemind token create --like %s", name);
}

static int compare_names(const void *left, const void *right)
{
    const struct hm_failed_node *a = left;
    const struct hm_failed_node *b = right;
    return strcmp(a->departure->name.text, b->departure->name.text);
}

static void check_nodes(struct report *report)
{
    struct hm_failed_node *by_name =
        hm_arena_alloc(&report->survey->arena, report->failed_count, sizeof *by_name);
    for (size_t i = 0; i < report->failed_count; i++) {
        by_name[i] = report->failed[i];
    }
    HM_SORT(by_name, report->failed_count, compare_names);
    const struct hm_members_reply *members = &report->survey->members;
    HM_EACH(by_name, report->failed_count, node) {
        if (!is_nginx_of_failed_machine(report, &node->departure->name)) {
            report_absent_node(report, node->departure);
        }
    }
    HM_EACH(members->members, members->members_count, view) {
        const struct hm_name *name = &view->member.name;
        const enum hm_voter_state voter = hm_voter_state_of_member(report->survey, view);
        if (hm_member_states_have(view->state, HM_MEMBER_IS_SUSPECT) ||
            voter == HM_VOTER_UNREACHABLE) {
            hm_problem_list_add(&report->list, HM_PROBLEM_NODE_SUSPECT, name->text,
                                "node %s does not respond", name->text);
            hm_problem_set_detail(
                &report->list, "the control plane removes the node once the failure is confirmed");
            hm_problem_set_command(&report->list, name, "hivemind doctor");
        } else if (voter == HM_VOTER_UNCONFIRMED) {
            hm_problem_list_add(&report->list, HM_PROBLEM_NODE_SUSPECT, name->text,
                                "node %s may be down", name->text);
            hm_problem_set_detail(&report->list,
                                  "no leader confirms that this control node responds");
            hm_problem_set_command(&report->list, name, "hivemind doctor");
        }
    }
}

/* Services can be healthy and still unreachable because no node is left to serve clients. */
static void check_roles(struct report *report)
{
    const struct hm_control_sides *modules = report->survey->modules;
    HM_EACH(modules->items, modules->count, module) {
        const struct hm_control_hooks *hooks = module->hooks;
        const char *outage = find_outage_text(hooks);
        bool is_missing = outage && !hm_cluster_survey_has_role(report->survey, hooks->role);
        for (size_t i = report->failed_count; is_missing && i > 0; i--) {
            const struct hm_departure *node = report->failed[i - 1].departure;
            if (hm_departure_has_role(node, hooks->role)) {
                hm_problem_list_add(&report->list, HM_PROBLEM_ROLE_DOWN, hooks->role,
                                    "no node with role %s is running", hooks->role);
                hm_problem_set_detail(&report->list, "%s, because node %s %s. Start %s again",
                                      outage, node->name.text, describe_outage(node),
                                      strcmp(hooks->role, HM_NGINX_ROLE) == 0 ? "nginx"
                                                                              : "the node");
                hm_problem_set_command(&report->list, &node->name, "hivemind doctor");
                hm_problem_list_track(&report->list, "role", "%s", hooks->role);
                break;
            }
        }
    }
}

/* ---- services ---- */

/* The outage of a paused service is planned, so only the pause is reported. */
static bool is_paused(const struct report *report, const struct hm_name *service)
{
    return hm_paused_services_find(report->survey->pauses, service) != nullptr;
}

static void set_cause(struct report *report, enum hm_cause cause)
{
    hm_problem_list_set_cause(&report->list, hm_cause_name(cause));
}

static void track_service(struct report *report, const char *service)
{
    hm_problem_list_track(&report->list, "service", "%s", service);
}

/* Gives all symptoms of a service's outage one ID. The service of nginx stands for its role. */
static void track_outage(struct report *report, const char *service)
{
    track_service(report, service);
    if (strcmp(service, HM_SITES_SERVICE) == 0) {
        hm_problem_list_track(&report->list, "id", "role_down:" HM_NGINX_ROLE);
    } else {
        hm_problem_list_track(&report->list, "id", HM_PROBLEM_ID_SERVICE "%s", service);
    }
}

/* One problem stands for all routes to a target, so the subject can change. */
static void track_route(struct report *report, const struct hm_route_summary *route)
{
    track_outage(report, route->target.text);
    hm_problem_list_track(&report->list, "parent", "%s", route->service.text);
}

static void add_service_down(struct report *report, const struct hm_name *service,
                             enum hm_cause cause)
{
    hm_problem_list_add(&report->list, HM_PROBLEM_SERVICE_DOWN, service->text, "service %s is down",
                        service->text);
    set_cause(report, cause);
    track_outage(report, service->text);
}

/* `subject` is the service or one of its virtual hosts. */
static void report_exclusion(struct report *report, enum hm_problem_kind kind, const char *service,
                             const char *subject)
{
    hm_problem_list_add(&report->list, kind, service,
                        "a split excludes all healthy instances of %s", subject);
    set_cause(report, HM_CAUSE_SPLIT_EXCLUDES);
    track_service(report, service);
    hm_problem_set_detail(&report->list,
                          "nginx sends no requests to instances without a listed tag. Announce an "
                          "instance with a listed tag, or change the split");
    hm_problem_set_command(&report->list, NULL, "hivemind split %s", service);
}

/* Reports a service that has only drained instances, unless a drain is the cause. */
static void check_drained_service(struct report *report, const struct hm_name *service)
{
    enum hm_cause cause = hm_service_survey_outage_cause(&report->survey->services, service);
    if (cause != HM_CAUSE_HOST_FAILED && cause != HM_CAUSE_NO_INSTANCE) {
        return;
    }
    const char *name = service->text;
    add_service_down(report, service, cause);
    hm_problem_set_detail(
        &report->list,
        "%s, and the other instances are drained. Restore the instance, or run "
        "`hivemind undrain %s PORT` on a standby. If the service was retired, run "
        "`hivemind forget %s`",
        cause == HM_CAUSE_HOST_FAILED
            ? "the host of its last undrained instance failed or was shut down"
            : "its last undrained instance was deregistered",
        name, name);
    hm_problem_set_command(&report->list, NULL, "hivemind services %s", name);
}

/* Draining is intentional, and so is an instance that awaits its first check while another instance
 * is healthy. */
static void check_service(struct report *report, const struct hm_service_summary *service)
{
    const char *name = service->name.text;
    enum hm_cause cause = hm_instance_set_evaluate(&service->instances).cause;
    if (cause == HM_CAUSE_SPLIT_EXCLUDES) {
        report_exclusion(report, HM_PROBLEM_SERVICE_DOWN, name, name);
    } else if (cause == HM_CAUSE_DRAINED) {
        check_drained_service(report, &service->name);
    }
    bool has_healthy = cause == HM_CAUSE_NONE || cause == HM_CAUSE_SPLIT_EXCLUDES;
    const struct hm_faulty_instances *faulty =
        has_healthy ? &service->failing : &service->unhealthy;
    if (faulty->count == 0) {
        return;
    }
    if (has_healthy) {
        hm_problem_list_add(&report->list, HM_PROBLEM_SERVICE_DEGRADED, name,
                            "service %s: %zu of %zu instances unhealthy", name, faulty->count,
                            service->count);
    } else {
        add_service_down(report, &service->name, cause);
    }
    hm_problem_set_detail(&report->list, "%.*s%s", HM_TEXT(faulty->reasons),
                          faulty->count > HM_FAULTY_NAMED_MAX ? "; and more" : "");
    hm_problem_set_command(&report->list, service->count == 1 ? &service->first_host : NULL,
                           "hivemind services %s", name);
}

/* Returns true if the service has no instance, is not paused, and is not in the set `seen`, and
 * adds it to that set. */
static bool mark_missing_service(const struct report *report, json_t *seen,
                                 const struct hm_name *service)
{
    const struct hm_name key = hm_name_lower(service);
    if (json_object_get(seen, key.text) || is_paused(report, service) ||
        hm_service_survey_cause(&report->survey->services, service) != HM_CAUSE_NO_INSTANCE) {
        return false;
    }
    json_object_set_new(seen, key.text, json_true());
    return true;
}

/* Reports a service without instances, once. `host` is its last host; NULL: not known. */
static void check_lost_service(struct report *report, json_t *seen, const struct hm_name *service,
                               const struct hm_departure *host)
{
    if (!mark_missing_service(report, seen, service)) {
        return;
    }
    add_service_down(report, service, HM_CAUSE_HOST_FAILED);
    if (host) {
        HM_LOCAL(hm_buf, outage);
        hm_problem_set_detail(&report->list, "its host %s %s, and no instance is left",
                              host->name.text, describe_dated_outage(host, &outage));
        hm_problem_set_command(&report->list, &host->name, "hivemind doctor");
    } else {
        hm_problem_set_detail(&report->list,
                              "its last host failed. Register the service again. If it was "
                              "retired, run `hivemind forget %s`",
                              service->text);
        hm_problem_set_command(&report->list, NULL, "hivemind events --service %s", service->text);
    }
}

/* The list of outages decides which services are lost, and the departures add their last hosts. */
static void check_lost_services(struct report *report, json_t *seen)
{
    const struct hm_cluster_survey *survey = report->survey;
    for (size_t i = report->failed_count; i > 0; i--) {
        const struct hm_failed_node *node = &report->failed[i - 1];
        HM_EACH(node->config.services, node->config.services_count, service) {
            if (hm_service_survey_has_outage(&survey->services, &service->name)) {
                check_lost_service(report, seen, &service->name, node->departure);
            }
        }
    }
    HM_EACH(survey->services.lost_services, survey->services.lost_service_count, service) {
        check_lost_service(report, seen, service, NULL);
    }
}

/* One stall is no problem, but the time counts toward an alert. A host that is frozen most of the
 * time would otherwise be invisible. */
static void check_unresponsive_services(struct report *report)
{
    const struct hm_service_survey *all = &report->survey->services;
    if (!report->survey->is_for_alerts) {
        return;
    }
    HM_EACH(all->unresponsive_services, all->unresponsive_service_count, service) {
        if (is_paused(report, service)) {
            continue;
        }
        add_service_down(report, service, HM_CAUSE_UNRESPONSIVE);
        hm_problem_set_detail(&report->list, "the hosts of all its working instances do not "
                                             "respond. They may be paused or overloaded");
        hm_problem_set_command(&report->list, NULL, "hivemind services %s", service->text);
    }
}

static void check_absent_service(struct report *report, json_t *seen, const struct hm_name *service)
{
    if (!mark_missing_service(report, seen, service)) {
        return;
    }
    add_service_down(report, service, HM_CAUSE_NO_INSTANCE);
    hm_problem_set_detail(&report->list,
                          "no instance is left, so its declared sites return status 502. Register "
                          "the service again. If it was retired, delete its sites, or run "
                          "`hivemind forget %s`",
                          service->text);
    hm_problem_set_command(&report->list, NULL, "hivemind events --service %s", service->text);
}

static void report_drained_route(struct report *report, const struct hm_route_summary *route)
{
    hm_problem_list_add(&report->list, HM_PROBLEM_ROUTE_DRAINED, route->service.text,
                        "a %s of %.*s points to the drained service %s",
                        route->is_login ? "login" : "route", HM_TEXT(route->vhost),
                        route->target.text);
    set_cause(report, HM_CAUSE_DRAINED);
    track_route(report, route);
    hm_problem_set_detail(&report->list,
                          "the affected requests get status 502 until you run `hivemind undrain %s "
                          "PORT` on a host of that service",
                          route->target.text);
    hm_problem_set_command(&report->list, NULL, "hivemind services %s", route->target.text);
}

/* Reports a route whose target is unavailable, unless the target is reported as down. */
static void check_route(struct report *report, json_t *seen, const struct hm_route_summary *route)
{
    if (hm_service_survey_cause(&report->survey->services, &route->target) == HM_CAUSE_DRAINED) {
        report_drained_route(report, route);
    }
    if (!mark_missing_service(report, seen, &route->target)) {
        return;
    }
    hm_problem_list_add(&report->list, HM_PROBLEM_ROUTE_BROKEN, route->service.text,
                        "a %s of %.*s points to the unknown service %s",
                        route->is_login ? "login" : "route", HM_TEXT(route->vhost),
                        route->target.text);
    set_cause(report, HM_CAUSE_NO_INSTANCE);
    track_route(report, route);
    hm_problem_set_detail(&report->list,
                          "the affected requests get status 502. Register %s, or correct the "
                          "declaration with `hivemind site apply`",
                          route->target.text);
    hm_problem_set_command(&report->list, NULL, "hivemind services");
}

static void report_site(struct report *report, const struct hm_outage *outage)
{
    const char *site = (const char *)outage->vhost.data; /* a copy in an arena is terminated */
    hm_problem_list_add(&report->list,
                        outage->alerts ? HM_PROBLEM_SITE_FAILED : HM_PROBLEM_SITE_INACTIVE, site,
                        "site %s is unavailable", site);
    set_cause(report, outage->cause);
    track_service(report, outage->service.text);
    bool is_route = strchr(site, '/') != NULL;
    if (is_route && outage->cause == HM_CAUSE_NO_INSTANCE &&
        !hm_service_survey_has_drained(&report->survey->services, &outage->service)) {
        HM_LOCAL(hm_buf, advice);
        hm_site_advise_vhost_only(&outage->service, (struct hm_bytes){0}, &advice);
        hm_problem_set_detail(&report->list, "%s", hm_buf_text(&advice));
    } else if (outage->cause == HM_CAUSE_NO_INSTANCE) {
        hm_problem_set_detail(&report->list,
                              "no undrained instance of %s serves it. An instance with --vhost "
                              "serves only the names that it lists, and with --internal only if "
                              "they have an allowlist. Announce or undrain an instance without "
                              "these options",
                              outage->service.text);
    } else {
        hm_problem_set_detail(&report->list, "%s. %s", hm_cause_text(outage->cause),
                              hm_cause_remedy(outage->cause));
    }
    hm_problem_set_command(&report->list, NULL, "hivemind services %s", outage->service.text);
}

static void check_services(struct report *report)
{
    const struct hm_service_survey *all = &report->survey->services;
    if (report->survey->errors[HM_SURVEY_SERVICES]) {
        return;
    }
    json_auto_t *missing = json_object();
    HM_EACH(all->absent_services, all->absent_service_count, service) {
        check_absent_service(report, missing, service);
    }
    check_lost_services(report, missing);
    check_unresponsive_services(report);
    HM_EACH(all->routes, all->route_count, route) {
        if (!is_paused(report, &route->target)) {
            check_route(report, missing, route);
        }
    }
    HM_EACH(all->services, all->service_count, service) {
        if (!is_paused(report, &service->name)) {
            check_service(report, service);
        }
    }
    HM_EACH(all->site_outages, all->site_outage_count, outage) {
        if (!is_paused(report, &outage->service)) {
            report_site(report, outage);
        }
    }
}

static void check_splits(struct report *report)
{
    struct hm_bytes text = report->survey->splits;
    json_auto_t *splits =
        text.size ? json_loadb((const char *)text.data, text.size, 0, NULL) : NULL;
    json_t *split, *tag, *vhost;
    size_t i, j;
    json_array_foreach(splits, i, split) {
        const char *service = hm_json_text_at(split, "service");
        if (json_is_true(json_object_get(split, "excludes_all"))) {
            continue; /* the service is down, which is reported separately */
        }
        json_array_foreach(json_object_get(split, "excluded_vhosts"), j, vhost) {
            report_exclusion(report, HM_PROBLEM_SPLIT_DEGRADED, service,
                             json_is_string(vhost) ? json_string_value(vhost) : "");
        }
        json_array_foreach(json_object_get(split, "unavailable"), j, tag) {
            const char *name = json_is_string(tag) ? json_string_value(tag) : "";
            hm_problem_list_add(&report->list, HM_PROBLEM_SPLIT_DEGRADED, service,
                                "the tag %s has a share of service %s, but no healthy instance",
                                name, service);
            hm_problem_set_detail(&report->list,
                                  "nginx sends its requests to the other tags of the split, and "
                                  "never to instances without a listed tag. Restore an instance, "
                                  "or change the split");
            hm_problem_set_command(&report->list, NULL, "hivemind split %s", service);
        }
    }
}

/* ---- join tokens ---- */

/* Returns true for a token that has admitted machines and is meant to admit more, as in a machine
 * image, or in the token file of a machine that may be reinstalled. */
static bool is_token_in_use(const struct hm_token_view *token)
{
    bool is_reusable = token->ephemeral || token->offline;
    bool has_uses_left = token->uses == 0 || token->used < token->uses;
    return is_reusable && has_uses_left && token->used > 0 && !hm_text_is(token->state, "revoked");
}

static void check_tokens(struct report *report)
{
    const struct hm_tokens_reply *all = &report->survey->tokens;
    struct hm_bytes ids = report->survey->short_lived_tokens;
    json_auto_t *short_lived = json_loadb((const char *)ids.data, ids.size, 0, NULL);
    HM_EACH(all->tokens, all->tokens_count, token) {
        if (!is_token_in_use(token) || token->until_ms > report->now_ms + HM_TOKEN_WARNING_MS) {
            continue;
        }
        char id[sizeof "01234567"];
        snprintf(id, sizeof id, "%08x", token->token);
        if (json_object_get(short_lived, id)) {
            continue;
        }
        hm_problem_list_add(&report->list, HM_PROBLEM_TOKEN_EXPIRING, id, "join token %s %s at %s",
                            id, token->until_ms > report->now_ms ? "expires" : "expired",
                            HM_TIME_TEXT(token->until_ms));
        hm_problem_set_detail(
            &report->list,
            "new machines cannot join with an expired token; members are not affected. Replace the "
            "token in your images and token files, and then run `hivemind token revoke %s`",
            id);
        hm_problem_set_command(&report->list, NULL, "hivemind token list");
    }
}

/* ---- modules ---- */

static void check_modules(struct report *report)
{
    const struct hm_cluster_survey *survey = report->survey;
    for (size_t i = 0; i < survey->modules->count; i++) {
        const struct hm_problem_source *source = survey->modules->items[i].hooks->problems;
        if (survey->roles[i].error) {
            hm_problem_list_add(&report->list, HM_PROBLEM_QUERY_FAILED, "", "cannot query the %s",
                                source->topic ? source->topic
                                              : survey->modules->items[i].module.text);
            hm_problem_set_detail(&report->list, "%s", survey->roles[i].error);
        } else if (survey->roles[i].reply.size) {
            report->list.source = survey->modules->items[i].hooks->role;
            source->report(survey->roles[i].reply, &report->list);
        }
    }
}

/* ---- the list ---- */

json_t *hm_cluster_problems_list(struct hm_cluster_survey *survey, uint64_t now_ms)
{
    struct report report = {.survey = survey, .now_ms = now_ms};
    struct hm_bytes own = hm_status_field(&survey->status, "name");
    (void)!hm_name_set(&report.own, (const char *)own.data, own.size);
    report.failed_count = hm_failed_nodes_list(survey, now_ms, &report.failed);
    hm_problem_list_init(&report.list);
    report.list.is_tracked = survey->is_for_alerts;
    report.list.source = HM_PROBLEM_SOURCE_NODE;
    check_reachability(&report);
    check_health(&report);
    check_releases(&report);
    check_failing_roles(&report);
    check_queries(&report);
    report.list.source = HM_PROBLEM_SOURCE_MEMBERS;
    check_nodes(&report);
    check_roles(&report);
    report.list.source = HM_PROBLEM_SOURCE_CATALOG;
    check_services(&report);
    hm_undecided_rules_report(survey->undecided_rules, &report.list);
    hm_paused_services_report(survey->pauses, &report.list);
    check_splits(&report);
    check_tokens(&report);
    check_modules(&report);
    hm_service_errors_report(survey->service_errors, &report.list);
    return hm_problem_list_finish(&report.list);
}
