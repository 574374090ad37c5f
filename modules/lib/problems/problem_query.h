/* Fetches the list of cluster problems through a node's control socket. */
#pragma once

#include "core/io/control_socket/control_socket.h"
#include "modules/lib/problems/cluster_survey.h"

#include <jansson.h>

/* Completes a new survey. Waits at most `timeout_ms` for each reply, and records failures in the
 * survey. */
void hm_cluster_survey_run(struct hm_cluster_survey *survey, struct hm_control_client *client,
                           hm_ms timeout_ms);
/* Returns the array that modules/lib/problems/cluster_problems.h describes; the caller
 * owns it. Waits at most `timeout_ms` for each reply. A failed query is reported as a problem of
 * kind "query_failed". With `is_control_unreachable`, queries that only the control plane can
 * answer are skipped. */
json_t *hm_query_cluster_problems(struct hm_control_client *client, hm_ms timeout_ms,
                                  bool is_control_unreachable);
