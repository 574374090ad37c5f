#include "modules/lib/problems/problem_query.h"

#include "core/plugin_host/loading/module_loader.h"
#include "modules/lib/problems/cluster_problems.h"

#include <hivemind/system.h>

void hm_cluster_survey_run(struct hm_cluster_survey *survey, struct hm_control_client *client,
                           hm_ms timeout_ms)
{
    struct hm_message query;
    bool responds = true; /* after one timeout, the remaining queries are not sent */
    while (hm_cluster_survey_next_query(survey, &query)) {
        HM_LOCAL(hm_arena, arena);
        struct hm_message reply = {.kind = HM_MSG_NONE};
        /* The survey checks the kind of the reply. */
        if (responds && hm_control_request(client, &query, timeout_ms, HM_MSG_answer, &arena,
                                           &reply) != HM_OK) {
            responds = reply.kind != HM_MSG_NONE;
        }
        hm_cluster_survey_record_reply(survey, &reply);
    }
}

json_t *hm_query_cluster_problems(struct hm_control_client *client, hm_ms timeout_ms,
                                  bool is_control_unreachable)
{
    HM_LOCAL(hm_loader, loader);
    HM_LOCAL(hm_buf, complaints); /* discarded: the node reports unusable modules when it starts */
    struct hm_control_sides modules = {0};
    hm_loader_add_defaults(&loader);
    hm_loader_control_sides(&loader, &modules, &complaints);
    HM_LOCAL(hm_cluster_survey, survey);
    survey.modules = &modules;
    survey.is_control_unreachable = is_control_unreachable;
    hm_cluster_survey_run(&survey, client, timeout_ms);
    return hm_cluster_problems_list(&survey, hm_wall_ms());
}
