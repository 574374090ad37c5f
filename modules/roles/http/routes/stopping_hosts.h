/* The members that have announced their shutdown, and what depends only on them. During its restart
 * grace period, such a member stays in service, because its applications may still run. Only the
 * web UI shows the difference.
 *
 * A set of hosts is a JSON object that maps lowercase names to names. Null is an empty set. */
#pragma once

#include "modules/lib/problems/cluster_survey.h"

/* Returns the new set of the stopping members. */
[[nodiscard]] json_t *hm_stopping_hosts_list(const struct hm_members_reply *members);
bool hm_host_set_has(const json_t *hosts, const struct hm_name *host);
void hm_host_set_add(json_t *hosts, const struct hm_name *host);
/* Appends "a is stopping", "a, b and c are stopping" or "7 nodes are stopping". */
void hm_stopping_hosts_describe(json_t *hosts, struct hm_buf *out);

/* Finds the services, sites and roles that only stopping members provide. */
struct hm_stopping_report {
    json_t *hosts; /* all stopping members */
    /* Map a lowercase service, or "SERVICE SITE", to the hosts of its working instances. The value
     * is a JSON null if one of those hosts is not stopping. */
    json_t *services;
    json_t *sites;
    json_t *instance_counts; /* maps a lowercase service to its healthy instances on `hosts` */
};

void hm_stopping_report_init(struct hm_stopping_report *report,
                             const struct hm_members_reply *members);
/* Adds a page, and copies what it needs. Summaries must have all instances on `report->hosts`. */
void hm_stopping_report_add_page(struct hm_stopping_report *report,
                                 const struct hm_instances_reply *page);
/* Returns the new set of the stopping members without which a service, a site, or a role that
 * serves clients is unavailable. */
[[nodiscard]] json_t *hm_stopping_report_list_needed(const struct hm_stopping_report *report,
                                                     const struct hm_cluster_survey *survey);
/* Also accepts a zeroed struct. */
void hm_stopping_report_fini(struct hm_stopping_report *report);
