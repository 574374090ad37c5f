/* GET /problems: the list of cluster problems, which the web UI displays. */
#include "modules/roles/http/route_table.h"

#include "core/programs/hivemind/problems/cluster_problems.h"
#include "modules/roles/http/api.h"

#include <hivemind/system.h>

static void free_survey(void *survey)
{
    hm_cluster_survey_fini(survey);
}

static void add_page(struct hm_http_call *call, const struct hm_instances_reply *page)
{
    struct hm_cluster_survey *survey = call->own;
    hm_service_survey_add_page(&survey->services, page);
}

/* Sends the survey's next query, or responds if the survey is complete. */
static void continue_survey(struct hm_http_call *call)
{
    struct hm_message query;
    if (!hm_cluster_survey_next_query(call->own, &query)) {
        hm_http_respond(call, 200, hm_cluster_problems_list(call->own, hm_wall_ms()));
    } else if (query.kind == HM_MSG_instances_page_query) {
        hm_http_listing_start(call, &query.instances_page_query);
    } else {
        hm_http_query(call, &query, 0);
    }
}

static void get_problems(struct hm_http_call *call, const struct hm_message *reply)
{
    static const struct hm_instances_page_query all_instances;
    struct hm_cluster_survey *survey = call->own;
    struct hm_message outcome;
    if (!reply) {
        call->own = survey = hm_arena_alloc(&call->arena, 1, sizeof *survey);
        call->free_user_data = free_survey;
        survey->modules = &call->api->control_sides;
    } else if (survey->step != HM_SURVEY_SERVICES) {
        hm_cluster_survey_record_reply(survey, reply);
    } else if (hm_http_list_instances(call, reply, &all_instances, add_page, &outcome)) {
        hm_cluster_survey_record_reply(survey, &outcome);
    } else {
        return;
    }
    continue_survey(call);
}

const struct hm_http_route hm_http_get_problems = {
    .method = "GET",
    .path = "/problems",
    .right = HM_HTTP_READ,
    .help =
        "list the problems of the cluster, most severe first, as `hivemind doctor` and the web UI "
        "show them. `severity` is `critical`, `warning` or `info`; `node` is where to run "
        "`command`, and empty for any node",
    .handle = get_problems,
    .example = "$URL/problems",
    .answer = "[{\"kind\": \"service_down\", \"severity\": \"critical\", \"title\": \"service shop "
              "is down\", "
              "\"detail\": \"web-1: nothing listens on its port\", \"command\": \"hivemind "
              "services shop\", "
              "\"node\": \"web-1\", \"subject\": \"shop\", \"cause\": \"unhealthy\"}]",
};
