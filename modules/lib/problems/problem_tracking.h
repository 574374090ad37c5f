/* Follows a problem from one survey to the next. A problem can be missing from a list although it
 * lasts: a query has failed, or a larger problem hides it.
 *
 * In the list of a survey with `is_for_alerts`, each problem has an object `tracking`:
 *
 * - `id` identifies the problem while its kind, text or cause changes; "KIND:SUBJECT" by default.
 * - `source` is the part of the survey that shows the problem: a constant below, or a role.
 * - `service` is optional: the problem lasts while this service is unavailable.
 * - `parent` is optional: like `service`, for the service whose instances carry a route.
 * - `role` is optional: the problem is that no member has this role.
 *
 * `hivemind events --state` stores these objects, so their format is stable. */
#pragma once

#include "modules/lib/problems/cluster_survey.h"

/* The name of a role cannot have a dot. */
#define HM_PROBLEM_SOURCE_NODE    "core.node"
#define HM_PROBLEM_SOURCE_MEMBERS "core.members"
#define HM_PROBLEM_SOURCE_CATALOG "core.catalog"

/* The ID that all symptoms of a failed or unreachable control plane share. */
#define HM_PROBLEM_ID_CONTROL_PLANE "control_plane"
/* Followed by a name in lower case: the ID that all symptoms of a service's outage share. */
#define HM_PROBLEM_ID_SERVICE "service_down:"

/* Returns a tracking key of a problem; empty if the key is missing. */
const char *hm_problem_tracking_text(const json_t *problem, const char *key);
/* Returns true if all queries have succeeded, and the list of outages is current. */
bool hm_problem_survey_is_complete(const struct hm_cluster_survey *survey);
/* Returns true if a complete survey proves that an earlier problem has ended. `listed` has the IDs
 * of the survey's problems, of any severity, as its keys, and `reported` has the IDs of the open
 * alerts. */
bool hm_problem_has_ended(const json_t *problem, const struct hm_cluster_survey *survey,
                          const json_t *listed, const json_t *reported);
