/* GET /problems: the list of cluster problems. */
#include "modules/roles/http/routes/route_table.h"

#include "modules/lib/problems/cluster_problems.h"
#include "modules/roles/http/routes/survey_request.h"

#include <hivemind/system.h>

static void get_problems(struct hm_http_call *call, const struct hm_message *reply)
{
    struct hm_cluster_survey *survey = hm_http_survey_run(call, reply);
    if (survey) {
        hm_http_respond(call, 200, hm_cluster_problems_list(survey, hm_wall_ms()));
    }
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
