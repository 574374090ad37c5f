/* The list of cluster problems. `hivemind doctor`, GET /problems (and thus the web UI), the alerts
 * and the report after a restore all show this list; add a new kind of problem here or to a module
 * (struct hm_problem_source), not in one of them. */
#pragma once

#include "modules/lib/problems/cluster_survey.h"

/* Returns the problems that a complete survey shows at `now_ms` (Unix milliseconds), as a JSON
 * array that the caller owns. Critical problems are first. Each problem is an object with these
 * keys:
 *
 *   kind      a stable identifier, such as "service_down"
 *   severity  "critical", "warning" or "info"
 *   title     what is wrong: one line without control characters
 *   detail    why, in the same form
 *   command   a shell command to run next, with quoted arguments; may be empty
 *   node      the node on whose machine to run the command; empty: any node
 *   subject   the name of the service, node, role or other object; may be empty
 *   cause     why a service or site is unavailable (hm_cause_name); otherwise "none"
 *
 * Problems of one kind beyond HM_PROBLEMS_PER_KIND_MAX are counted in one further problem. */
json_t *hm_cluster_problems_list(struct hm_cluster_survey *survey, uint64_t now_ms);
