#include "core/cli/problems/problem_tracking.h"

#include <hivemind/json.h>

#include <string.h>

const char *hm_problem_tracking_text(const json_t *problem, const char *key)
{
    return hm_json_text_at(json_object_get(problem, "tracking"), key);
}

static bool has_cluster_state(const struct hm_cluster_survey *survey)
{
    return survey->has_all_outages &&
           !HM_FIND(survey->errors, HM_COUNT(survey->errors), error, *error != NULL);
}

static bool is_unavailable(const struct hm_cluster_survey *survey, const char *service)
{
    struct hm_name name;
    return hm_name_set(&name, service, strlen(service)) &&
           hm_service_survey_has_outage(&survey->services, &name);
}

/* Returns true if a role is still missing, but the events of its last node are no longer retained.
 */
static bool is_role_unaccounted(const json_t *problem, const struct hm_cluster_survey *survey)
{
    const char *role = hm_problem_tracking_text(problem, "role");
    const char *node = hm_json_text_at(problem, "node");
    struct hm_name name;
    if (!*role || hm_cluster_survey_has_role(survey, role) ||
        !hm_name_set(&name, node, strlen(node))) {
        return false;
    }
    return !hm_node_history_knows_fate(&survey->history, &name);
}

/* Returns true if the module with this role could not report its problems. */
static bool is_module_unknown(const struct hm_cluster_survey *survey, const char *role,
                              const json_t *listed)
{
    for (size_t i = 0; i < survey->modules->count; i++) {
        const char *own_role = survey->modules->items[i].hooks->role;
        if (own_role && strcmp(own_role, role) == 0 && survey->roles[i].error) {
            return true;
        }
    }
    HM_LOCAL(hm_buf, id);
    hm_buf_printf(&id, "role_down:%s", role);
    return json_object_get(listed, hm_buf_text(&id)) != NULL;
}

bool hm_problem_has_ended(const json_t *problem, const struct hm_cluster_survey *survey,
                          const json_t *listed)
{
    const char *source = hm_problem_tracking_text(problem, "source");
    if (json_object_get(listed, hm_problem_tracking_text(problem, "id")) ||
        !hm_cluster_survey_has_quorum(survey)) {
        return false;
    }
    if (strcmp(source, HM_PROBLEM_SOURCE_NODE) == 0) {
        return true;
    }
    if (!has_cluster_state(survey) || is_module_unknown(survey, source, listed) ||
        is_role_unaccounted(problem, survey)) {
        return false;
    }
    return !is_unavailable(survey, hm_problem_tracking_text(problem, "service")) &&
           !is_unavailable(survey, hm_problem_tracking_text(problem, "parent"));
}
