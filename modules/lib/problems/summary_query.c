#include "modules/lib/problems/summary_query.h"

#include <string.h>

void hm_summary_needs_add(json_t **names, const struct hm_name *name)
{
    if (!*names) {
        *names = json_object();
    }
    json_object_set_new_nocheck(*names, hm_name_lower(name).text, json_true());
}

void hm_summary_needs_fini(struct hm_summary_needs *needs)
{
    json_decref(needs->services);
    json_decref(needs->detailed_services);
    json_decref(needs->detailed_hosts);
    *needs = (struct hm_summary_needs){};
}

/* Returns false, and leaves the list empty, if the names do not fit. */
static bool list_names(json_t *names, struct hm_arena *arena, struct hm_label **list,
                       uint32_t *count)
{
    if (json_object_size(names) > HM_SUMMARY_NAMES_MAX) {
        return false;
    }
    *list = hm_arena_alloc(arena, json_object_size(names), sizeof **list);
    const char *name;
    json_t *value;
    json_object_foreach(names, name, value) {
        if (hm_name_set(&(*list)[*count].name, name, strlen(name))) {
            (*count)++;
        }
    }
    return true;
}

struct hm_service_summaries_query
hm_summary_query_make(const struct hm_service_survey *survey,
                      const struct hm_departure_listing *departures,
                      const struct hm_summary_needs *needs, struct hm_arena *arena)
{
    struct hm_service_summaries_query query = {.scope = HM_SUMMARY_SCOPE_UNWELL};
    json_auto_t *services = json_copy(needs->services);
    HM_EACH(survey->routes, survey->route_count, route) {
        hm_summary_needs_add(&services, &route->target);
    }
    if (!list_names(services, arena, &query.services, &query.services_count)) {
        query.scope = HM_SUMMARY_SCOPE_ALL;
    }
    if (!list_names(needs->detailed_services, arena, &query.detailed_services,
                    &query.detailed_services_count) ||
        !list_names(needs->detailed_hosts, arena, &query.detailed_hosts,
                    &query.detailed_hosts_count)) {
        query.scope = HM_SUMMARY_SCOPE_ALL;
        query.detail = HM_SUMMARY_DETAIL_ALL;
    }
    /* The lists of both messages have the same capacity. */
    HM_ASSERT(departures->departures_count <= HM_SUMMARY_NAMES_MAX);
    query.tested_hosts =
        hm_arena_alloc(arena, departures->departures_count, sizeof *query.tested_hosts);
    HM_EACH(departures->departures, departures->departures_count, departure) {
        query.tested_hosts[query.tested_hosts_count++].name = departure->name;
    }
    return query;
}
