/* Decides whether each site works, from its rules, its instances and the nginx nodes. No I/O. */
#pragma once

#include "core/programs/hivemind/problems/proxy_state.h"
#include "modules/roles/http/severity.h"
#include "modules/sites/files/site_inventory.h"

/* Initialize the struct with hm_site_report_init. */
struct hm_site_report {
    const struct hm_site_inventory *inventory;
    json_t *guards;                           /* of hm_site_inventory_list_guards */
    struct hm_service_availability *services; /* those that a site uses */
    size_t service_count;
    json_t *service_positions; /* maps lowercase names to positions in `services` */
    /* Only for a report about one site: */
    struct hm_name_rules detailed;
    json_t *instances; /* maps the site's services to their instances that serve the site */
    /* From hm_site_report_add_survey: */
    enum hm_proxy_state proxies;
    bool has_instances; /* the listing of the instances was complete */
    json_t *errors;     /* the reply to HM_TRAFFIC_REQUEST_ERRORS, or null */
    json_t *pauses;     /* those of the survey; may be NULL */
    /* Set by the caller, and owned by the report: */
    json_t *certificates; /* of hm_site_certificates_read; null: unknown */
    struct hm_arena arena;
};

/* Starts a report about the sites of a complete inventory, which must outlive the report. The
 * report collects the instances of the entry `detailed`, unless that is null. */
void hm_site_report_init(struct hm_site_report *report, const struct hm_site_inventory *inventory,
                         const struct hm_listed_site *detailed);
/* Adds a page of the listing of all instances, and copies what it needs. */
void hm_site_report_add_page(struct hm_site_report *report, const struct hm_instances_reply *page);
/* Adds the rest of the cluster's state, from a survey that is complete at `now_ms` (Unix time). */
void hm_site_report_add_survey(struct hm_site_report *report, struct hm_cluster_survey *survey,
                               uint64_t now_ms);
/* Returns a new object with the `severity`, `state` and `certificate` of a site at `now_ms` (Unix
 * time), and with `paths`, which has the service, clients, login, users and state of "/" and of
 * each route or guard. */
json_t *hm_site_report_describe(const struct hm_site_report *report,
                                const struct hm_listed_site *entry, uint64_t now_ms);
/* Also accepts a zeroed struct. */
void hm_site_report_fini(struct hm_site_report *report);
