/* The paused services of a survey, and their problems. `pauses` is an object with the entries of
 * HM_PAUSE_REQUEST_LIST under the names of their services. NULL has no pause. */
#pragma once

#include "core/plugin_host/output/problem_list.h"

/* Converts the untrusted reply to that request. The caller owns the result. */
[[nodiscard]] json_t *hm_paused_services_read(struct hm_bytes reply);
/* Returns the entry of a service, which `pauses` owns, or NULL if the service is not paused. */
const json_t *hm_paused_services_find(const json_t *pauses, const struct hm_name *service);
/* Returns true if the planned end of an entry has passed. */
bool hm_paused_service_is_overdue(const json_t *pause);
/* Adds a problem for each pause. */
void hm_paused_services_report(json_t *pauses, struct hm_problem_list *list);
