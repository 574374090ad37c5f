#include "modules/lib/problems/problem_tracking.h"

#include <hivemind/json.h>

#include <string.h>

const char *hm_problem_tracking_text(const json_t *problem, const char *key)
{
    return hm_json_text_at(json_object_get(problem, "tracking"), key);
}

bool hm_problem_survey_is_complete(const struct hm_cluster_survey *survey)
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

/* Returns true if the problem is gone only because its host failed more than a day ago. */
static bool has_expired(const json_t *problem, const struct hm_service_survey *services)
{
    const char *subject = hm_json_text_at(problem, "subject");
    if (strcmp(hm_json_text_at(problem, "kind"), "site_unavailable") == 0) {
        return json_object_get(services->expired_sites, subject) != NULL;
    }
    /* The subject of a broken route is the service of its site. */
    struct hm_name service;
    return *hm_problem_tracking_text(problem, "service") &&
           hm_name_set(&service, subject, strlen(subject)) &&
           json_object_get(services->expired_services, hm_name_lower(&service).text);
}

/* Returns true if a role is still missing, and its last node is too. */
static bool is_role_unaccounted(const json_t *problem, const struct hm_cluster_survey *survey)
{
    const char *role = hm_problem_tracking_text(problem, "role");
    const char *node = hm_json_text_at(problem, "node");
    struct hm_name name;
    if (!*role || hm_cluster_survey_has_role(survey, role) ||
        !hm_name_set(&name, node, strlen(node))) {
        return false;
    }
    return HM_FIND(survey->departures.departures, survey->departures.departures_count, missing,
                   hm_name_equal_nocase(&missing->name, &name)) != NULL;
}

/* Returns true if the module with this role could not report its problems. */
static bool is_module_unknown(const struct hm_cluster_survey *survey, const char *role,
                              const json_t *listed, const json_t *reported)
{
    for (size_t i = 0; i < survey->modules->count; i++) {
        const char *own_role = survey->modules->items[i].hooks->role;
        if (own_role && strcmp(own_role, role) == 0 && survey->roles[i].error) {
            return true;
        }
    }
    HM_LOCAL(hm_buf, id);
    hm_buf_printf(&id, "role_down:%s", role);
    return json_object_get(listed, hm_buf_text(&id)) || json_object_get(reported, hm_buf_text(&id));
}

bool hm_problem_has_ended(const json_t *problem, const struct hm_cluster_survey *survey,
                          const json_t *listed, const json_t *reported)
{
    const char *source = hm_problem_tracking_text(problem, "source");
    if (json_object_get(listed, hm_problem_tracking_text(problem, "id")) ||
        !hm_cluster_survey_has_quorum(survey)) {
        return false;
    }
    if (strcmp(source, HM_PROBLEM_SOURCE_NODE) == 0) {
        return true;
    }
    if (!hm_problem_survey_is_complete(survey) ||
        is_module_unknown(survey, source, listed, reported) ||
        is_role_unaccounted(problem, survey) || has_expired(problem, &survey->services)) {
        return false;
    }
    return !is_unavailable(survey, hm_problem_tracking_text(problem, "service")) &&
           !is_unavailable(survey, hm_problem_tracking_text(problem, "parent"));
}
