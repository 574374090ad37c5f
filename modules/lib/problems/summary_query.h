/* The query with which a survey requests the summaries of the services. */
#pragma once

#include "modules/lib/problems/service_survey.h"

/* What a caller needs besides the list of problems. Each field is a JSON object with names as its
 * keys, or nullptr. The struct owns the objects. */
struct hm_summary_needs {
    json_t *services;          /* examples of their instances, even if the services are well */
    json_t *detailed_services; /* all their instances */
    json_t *detailed_hosts; /* all their instances, and examples of the others of those services */
};

/* Adds a name to a field of the needs. */
void hm_summary_needs_add(json_t **names, const struct hm_name *name);
void hm_summary_needs_fini(struct hm_summary_needs *needs);

/* Returns the query, without a cursor, for the unwell services, the targets of the survey's routes,
 * the departed hosts and the needs. If the names do not fit, the query selects more. The lists are
 * allocated in `arena`. */
[[nodiscard]] struct hm_service_summaries_query
hm_summary_query_make(const struct hm_service_survey *survey,
                      const struct hm_departure_listing *departures,
                      const struct hm_summary_needs *needs, struct hm_arena *arena);
