/* GET /ui/summary: what the web UI shows above its lists, and the machines that are missing. */
#include "core/programs/hivemind/problems/cluster_problems.h"
#include "core/programs/hivemind/problems/failed_nodes.h"
#include "modules/roles/http/headline.h"
#include "modules/roles/http/route_table.h"
#include "modules/roles/http/survey_request.h"

#include <hivemind/json.h>
#include <hivemind/system.h>

/* ---- the quorum ---- */

/* Only a leader tracks its followers. Without a leader, the failure detector decides. */
static bool is_reachable(const struct hm_cluster_survey *survey,
                         const struct hm_control_node *voter)
{
    if (voter->known) {
        return voter->responsive;
    }
    const struct hm_member_view *view =
        HM_FIND(survey->members.members, survey->members.members_count, one,
                hm_id_equal(&one->member.id, &voter->id));
    return view && hm_member_view_is_alive(view);
}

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
    size_t reachable = HM_SUM(nodes, count, node, node->voting && is_reachable(survey, node));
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

static void get_page_summary(struct hm_http_call *call, const struct hm_message *reply)
{
    struct hm_cluster_survey *survey = hm_http_survey_run(call, reply);
    if (!survey) {
        return;
    }
    HM_LOCAL(hm_buf, headline);
    const uint64_t now_ms = hm_wall_ms();
    json_t *problems = hm_cluster_problems_list(survey, now_ms);
    enum hm_severity severity = hm_headline_write(survey, problems, &headline);
    json_t *services = json_object();
    add_service_problems(problems, services);
    json_t *missing = list_missing_nodes(survey, now_ms, services);
    hm_http_respond(call, 200,
                    json_pack("{s:s, s:o, s:o, s:o, s:o, s:o}", "severity",
                              hm_severity_name(severity), "headline",
                              hm_json_text(hm_buf_view(&headline)), "problems", problems, "quorum",
                              describe_quorum(survey), "services", services, "missing", missing));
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
        "\"a\"}, \"services\": {}, \"missing\": []}",
    .varying = "services",
    .nullable = "quorum tolerated_failures leader",
};
