/* survey_problems SOCKET [--no-control]: surveys a cluster twice, with summaries and with the
 * listing of all instances, and prints both lists of problems as JSON. */
#include "core/wire/node_conditions.h"
#include "modules/lib/problems/cluster_problems.h"
#include "modules/lib/problems/problem_query.h"

#include <hivemind/system.h>

#include <stdio.h>

static constexpr hm_ms TIMEOUT_MS = 20'000;

/* Runs the first step, and removes the feature level from its result, as a node of 3.0 would. */
static void hide_feature_level(struct hm_cluster_survey *survey, struct hm_control_client *client)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply = {.kind = HM_MSG_NONE};
    (void)!hm_control_request(client, &HM_MSG(status_query), TIMEOUT_MS, HM_MSG_status_reply,
                              &arena, &reply);
    hm_cluster_survey_record_reply(survey, &reply);
    HM_FILTER(survey->status.details, survey->status.details_count, field,
              !hm_text_is(field->key, HM_FEATURE_STATUS_FIELD));
}

static json_t *survey_cluster(struct hm_control_client *client, bool skips_control,
                              bool lists_instances)
{
    static const struct hm_control_sides no_modules;
    HM_LOCAL(hm_cluster_survey, survey);
    survey.modules = &no_modules;
    survey.is_for_alerts = true;
    survey.is_control_unreachable = skips_control;
    if (lists_instances) {
        hide_feature_level(&survey, client);
    }
    hm_cluster_survey_run(&survey, client, TIMEOUT_MS);
    return json_pack("{s:b, s:I, s:o}", "has_summaries", survey.services.pager.page_count > 0,
                     "services", (json_int_t)survey.services.service_total, "problems",
                     hm_cluster_problems_list(&survey, hm_wall_ms()));
}

int main(int argc, char **argv)
{
    struct hm_control_client client;
    if (argc < 2 || hm_control_connect(argv[1], &client, nullptr) != HM_OK) {
        fputs("usage: survey_problems SOCKET [--no-control], with the socket of a running node\n",
              stderr);
        return 2;
    }
    json_auto_t *surveys = json_array();
    json_array_append_new(surveys, survey_cluster(&client, argc > 2, false));
    json_array_append_new(surveys, survey_cluster(&client, argc > 2, true));
    hm_control_close(&client);
    return json_dumpf(surveys, stdout, 0) == 0 ? 0 : 1;
}
