/* GET /ui/summary: what the web UI shows above its lists, and the machines that are missing. */
#include "modules/lib/problems/cluster_problems.h"
#include "modules/lib/problems/failed_nodes.h"
#include "modules/lib/problems/paused_services.h"
#include "modules/lib/problems/proxy_state.h"
#include "modules/lib/problems/voter_state.h"
#include "modules/roles/http/routes/headline.h"
#include "modules/roles/http/routes/route_table.h"
#include "modules/roles/http/routes/stopping_hosts.h"
#include "modules/roles/http/routes/survey_request.h"
#include "modules/roles/http/server/api.h"
#include "modules/sites/site_file/site_operation.h"

#include <hivemind/json.h>
#include <hivemind/system.h>

/* Each request holds the list of all members while it waits for the instances. */
static constexpr size_t REQUESTS_MAX = 64;

/* ---- the quorum ---- */

/* Returns null if no control node has responded. */
static json_t *describe_quorum(const struct hm_cluster_survey *survey)
{
    const struct hm_control_node *nodes = survey->control.nodes;
    const uint32_t count = survey->control.nodes_count;
    const size_t voters = HM_SUM(nodes, count, node, node->voting);
    if (voters == 0) {
        return json_null();
    }
    const size_t majority = voters / 2 + 1;
    size_t reachable =
        HM_SUM(nodes, count, node,
               node->voting && hm_voter_state_find(survey, node) != HM_VOTER_UNREACHABLE);
    const struct hm_control_node *leader = HM_FIND(nodes, count, node, node->leads);
    bool has_quorum = hm_cluster_survey_has_quorum(survey) && reachable >= majority;
    if (!has_quorum) {
        reachable = hm_min(reachable, majority - 1); /* Raft notices a failure before gossip does */
    }
    return json_pack("{s:o, s:o, s:o, s:s?}", "voters", hm_json_number(voters), "reachable",
                     hm_json_number(reachable), "tolerated_failures",
                     has_quorum ? hm_json_number(reachable - majority) : json_null(), "leader",
                     has_quorum && leader ? leader->name.text : nullptr);
}

/* ---- services and machines ---- */

/* `services` maps lowercase names to the names of severities. */
static void raise_service(json_t *services, const char *name, enum hm_severity severity)
{
    struct hm_name key;
    if (!*name || !hm_name_set(&key, name, strlen(name))) {
        return;
    }
    key = hm_name_lower(&key);
    const char *old = json_string_value(json_object_get(services, key.text));
    if (!old || hm_severity_parse(old) < severity) {
        json_object_set_new(services, key.text, json_string(hm_severity_name(severity)));
    }
}

static void add_service_problems(const json_t *problems, json_t *services)
{
    static const char *const kinds[] = {"service_down", "service_errors", "service_degraded",
                                        "split_degraded"};
    for (size_t i = 0; i < json_array_size(problems); i++) {
        const json_t *problem = json_array_get(problems, i);
        if (HM_FIND(kinds, HM_COUNT(kinds), kind,
                    strcmp(*kind, hm_json_text_at(problem, "kind")) == 0)) {
            raise_service(services, hm_json_text_at(problem, "subject"),
                          hm_severity_parse(hm_json_text_at(problem, "severity")));
        }
    }
}

/* Returns the names of the paused services, and gives each the severity of its pause in `services`,
 * whatever the state of its instances. */
static json_t *list_paused_services(json_t *pauses, json_t *services)
{
    json_t *names = json_array();
    const char *name;
    json_t *pause;
    json_object_foreach(pauses, name, pause) {
        enum hm_severity severity =
            hm_paused_service_is_overdue(pause) ? HM_SEVERITY_CRITICAL : HM_SEVERITY_WARNING;
        json_object_set_new(services, name, json_string(hm_severity_name(severity)));
        json_array_append_new(names, json_string(name));
    }
    return names;
}

/* Returns the stopping hosts, the numbers of their healthy instances, and a sentence for each
 * service that has no other working instance. Also adds those services to `services`. */
static json_t *describe_stopping(const struct hm_stopping_report *report, json_t *services)
{
    json_t *sentences = json_object();
    const char *name;
    json_t *hosts;
    json_object_foreach(report->services, name, hosts) {
        if (json_is_object(hosts)) {
            HM_LOCAL(hm_buf, sentence);
            hm_stopping_hosts_describe(hosts, &sentence);
            json_object_set_new(sentences, name, hm_json_text(hm_buf_view(&sentence)));
            raise_service(services, name, HM_SEVERITY_INFO);
        }
    }
    return json_pack("{s:O, s:o, s:O}", "hosts", report->hosts, "services", sentences, "instances",
                     report->instance_counts);
}

/* Also adds to `services` what the services have lost with the node. */
static json_t *describe_missing_node(const struct hm_service_survey *survey,
                                     const struct hm_failed_node *node, uint64_t now_ms,
                                     json_t *services)
{
    const struct hm_departure *departure = node->departure;
    bool is_rebooting = hm_failed_node_may_be_rebooting(departure, now_ms);
    json_t *roles = json_array();
    json_t *names = json_array();
    HM_EACH(departure->roles, departure->roles_count, role) {
        json_array_append_new(roles, hm_json_name(&role->name));
    }
    HM_EACH(node->config.services, node->config.services_count, service) {
        json_array_append_new(names, hm_json_name(&service->name));
        enum hm_cause cause = hm_service_survey_cause(survey, &service->name);
        if (cause == HM_CAUSE_NO_INSTANCE && hm_service_survey_has_outage(survey, &service->name)) {
            raise_service(services, service->name.text, HM_SEVERITY_CRITICAL);
        } else if (cause == HM_CAUSE_NONE && !is_rebooting) {
            raise_service(services, service->name.text, HM_SEVERITY_WARNING);
        }
    }
    return json_pack("{s:o, s:o, s:o, s:o, s:s, s:b, s:o}", "name", hm_json_name(&departure->name),
                     "addr", hm_json_addr(&departure->addr), "roles", roles, "services", names,
                     "severity",
                     hm_severity_name(is_rebooting ? HM_SEVERITY_INFO : HM_SEVERITY_CRITICAL),
                     "stopped", node->was_stopped, "time_ms", hm_json_number(departure->time_ms));
}

static json_t *list_missing_nodes(struct hm_cluster_survey *survey, uint64_t now_ms,
                                  json_t *services)
{
    struct hm_failed_node *nodes;
    const size_t count = hm_failed_nodes_list(survey, now_ms, &nodes);
    json_t *list = json_array();
    HM_EACH(nodes, count, node) {
        json_array_append_new(list,
                              describe_missing_node(&survey->services, node, now_ms, services));
    }
    return list;
}

/* ---- the route ---- */

struct summary_request {
    struct hm_http_api *api;
    struct hm_cluster_survey survey;
    struct hm_stopping_report stopping;
    bool reads_sites; /* the survey is complete, and has found no nginx */
    struct hm_site_operation sites;
};

static void free_request(void *own)
{
    struct summary_request *request = own;
    request->api->page_summary_request_count--;
    hm_stopping_report_fini(&request->stopping);
    hm_cluster_survey_fini(&request->survey);
    hm_site_operation_fini(&request->sites);
}

/* Returns a static text, or null if no declared site lacks an nginx. */
static const char *describe_unserved_sites(const struct hm_site_operation *sites)
{
    if (sites->status != HM_OK) {
        return "cannot query the declared sites";
    }
    const struct hm_site_inventory *inventory = &sites->inventory;
    if (HM_FIND(inventory->entries, inventory->count, entry, hm_listed_site_is_declared(entry))) {
        return "no nginx node serves the declared sites";
    }
    return nullptr;
}

static void respond_summary(struct hm_http_call *call)
{
    struct summary_request *request = call->own;
    struct hm_cluster_survey *survey = &request->survey;
    HM_LOCAL(hm_buf, headline);
    const uint64_t now_ms = hm_wall_ms();
    json_t *problems = hm_cluster_problems_list(survey, now_ms);
    json_auto_t *needed_hosts = hm_stopping_report_list_needed(&request->stopping, survey);
    enum hm_severity severity = hm_headline_write(
        survey, problems, describe_unserved_sites(&request->sites), needed_hosts, &headline);
    json_t *services = json_object();
    add_service_problems(problems, services);
    json_t *missing = list_missing_nodes(survey, now_ms, services);
    json_t *stopping = describe_stopping(&request->stopping, services);
    json_t *paused = list_paused_services(survey->pauses, services);
    hm_http_respond(call, 200,
                    json_pack("{s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "severity",
                              hm_severity_name(severity), "headline",
                              hm_json_text(hm_buf_view(&headline)), "problems", problems, "quorum",
                              describe_quorum(survey), "services", services, "missing", missing,
                              "paused", paused, "pauses",
                              survey->pauses ? json_incref(survey->pauses) : json_object(),
                              "stopping", stopping));
}

static void read_sites(struct hm_http_call *call)
{
    struct summary_request *request = call->own;
    struct hm_site_query query;
    if (hm_site_operation_next(&request->sites, &query)) {
        hm_http_query_role(call, "control", query.number, query.body, query.wait_ms);
    } else {
        respond_summary(call);
    }
}

static void add_instances(struct hm_http_call *call, const struct hm_instances_reply *page)
{
    struct summary_request *request = call->own;
    hm_stopping_report_add_page(&request->stopping, page);
}

static void add_page(struct hm_http_call *call, const struct hm_instances_reply *page)
{
    struct summary_request *request = call->own;
    hm_service_survey_add_page(&request->survey.services, page);
    add_instances(call, page);
}

/* Requests the services that the missing and the stopping hosts affect. */
static void name_needs(struct summary_request *request)
{
    struct hm_cluster_survey *survey = &request->survey;
    HM_EACH(survey->departures.departures, survey->departures.departures_count, departure) {
        HM_LOCAL(hm_arena, arena);
        const struct hm_host_config config = hm_failed_node_read_config(departure->config, &arena);
        HM_EACH(config.services, config.services_count, service) {
            hm_summary_needs_add(&survey->needs.services, &service->name);
        }
    }
    survey->needs.detailed_hosts = json_incref(request->stopping.hosts);
}

/* Returns false after it has refused the request. */
static bool start_request(struct hm_http_call *call)
{
    if (call->api->page_summary_request_count == REQUESTS_MAX) {
        hm_http_refuse(call, 429, "too many concurrent requests for /ui/summary; retry later");
        return false;
    }
    struct summary_request *request = hm_arena_alloc(&call->arena, 1, sizeof *request);
    request->api = call->api;
    request->api->page_summary_request_count++;
    request->survey.part = HM_SURVEY_BEFORE_INSTANCES;
    request->survey.skips_stopping_roles = true;
    call->own = request;
    call->free_user_data = free_request;
    return true;
}

/* Returns true when both parts of the survey are complete. */
static bool continue_survey(struct hm_http_call *call, const struct hm_message *reply)
{
    struct summary_request *request = call->own;
    const struct hm_http_survey_reader reader = {add_page, add_instances};
    if (!hm_http_survey_continue(call, reply, &request->survey, reader)) {
        return false;
    }
    if (request->survey.part == HM_SURVEY_INSTANCES) {
        return true;
    }
    hm_stopping_report_init(&request->stopping, &request->survey.members);
    name_needs(request);
    hm_cluster_survey_turn_to_instances(&request->survey);
    return hm_http_survey_continue(call, nullptr, &request->survey, reader);
}

static void get_page_summary(struct hm_http_call *call, const struct hm_message *reply)
{
    if (!call->own && !start_request(call)) {
        return;
    }
    struct summary_request *request = call->own;
    if (reply && request->reads_sites) {
        HM_ASSERT(reply->kind == HM_MSG_answer);
        hm_site_operation_input(&request->sites, &reply->answer);
        read_sites(call);
        return;
    }
    if (!continue_survey(call, reply)) {
        return;
    }
    request->reads_sites = hm_cluster_survey_has_quorum(&request->survey) &&
                           hm_proxy_state_find(&request->survey, hm_wall_ms()) == HM_PROXIES_ABSENT;
    if (request->reads_sites) {
        request->sites.verb = HM_SITE_VERB_READ;
        read_sites(call);
    } else {
        respond_summary(call);
    }
}

const struct hm_http_route hm_http_get_page_summary = {
    .method = "GET",
    .path = "/ui/summary",
    .right = HM_HTTP_READ,
    .help = "get the headline of the web UI. This path is not a stable interface; other clients "
            "should use /problems",
    .handle = get_page_summary,
    .example = "$URL/ui/summary",
    .answer =
        "{\"severity\": \"ok\", \"headline\": \"Healthy: 1 service\", \"problems\": [], "
        "\"quorum\": {\"voters\": 1, \"reachable\": 1, \"tolerated_failures\": 0, \"leader\": "
        "\"a\"}, \"services\": {}, \"missing\": [], \"paused\": [], \"pauses\": {}, "
        "\"stopping\": {\"hosts\": {}, \"services\": {}, \"instances\": {}}}",
    .varying = "services pauses hosts instances",
    .nullable = "quorum tolerated_failures leader",
};
