/* Decides whether each site works, from its rules, its instances and the nginx nodes. No I/O. */
#pragma once

#include "modules/lib/problems/proxy_state.h"
#include "modules/roles/http/routes/severity.h"
#include "modules/sites/site_file/site_inventory.h"

enum hm_instance_selection : uint8_t {
    HM_INSTANCES_ALL,
    HM_INSTANCES_STAYING, /* not on a stopping host; empty while no host is stopping */
    HM_INSTANCES_ERRING,  /* see erring_instances.h */
    HM_INSTANCE_SELECTIONS,
};

struct hm_used_service {
    struct hm_service_availability selections[HM_INSTANCE_SELECTIONS];
    json_t *stopping_hosts;   /* of its working instances; see stopping_hosts.h */
    json_t *erring_addresses; /* null: the errors, if any, count for all its sites */
};

/* Initialize the struct with hm_site_report_init. The instances are judged by the members and by
 * the figures, so add those first. */
struct hm_site_report {
    const struct hm_site_inventory *inventory;
    json_t *guards;                   /* of hm_site_inventory_list_guards */
    struct hm_used_service *services; /* those that a site uses */
    size_t service_count;
    json_t *service_positions; /* maps lowercase names to positions in `services` */
    /* Only for a report about one site: */
    struct hm_name_rules detailed;
    json_t *instances; /* maps the site's services to their instances that serve the site */
    /* From hm_site_report_prepare: */
    json_t *stopping_hosts;
    json_t *errors; /* the reply to HM_TRAFFIC_REQUEST_ERRORS, or null */
    /* From hm_site_report_add_survey: */
    enum hm_proxy_state proxies;
    bool has_instances; /* the listing of the instances was complete */
    json_t *pauses;     /* those of the survey; may be NULL */
    /* Set by the caller, and owned by the report: */
    json_t *certificates; /* of hm_site_certificates_read; null: unknown */
    struct hm_arena arena;
};

/* Starts a report about the sites of a complete inventory, which must outlive the report. The
 * report collects the instances of the entry `detailed`, unless that is null. */
void hm_site_report_init(struct hm_site_report *report, const struct hm_site_inventory *inventory,
                         const struct hm_listed_site *detailed);
/* Adds the members and the failing services, from a survey that may still lack the instances. */
void hm_site_report_prepare(struct hm_site_report *report, const struct hm_cluster_survey *survey);
/* Returns a new array with the names of the failing services that a site uses. */
[[nodiscard]] json_t *hm_site_report_list_failing(const struct hm_site_report *report);
/* Adds the reply to HM_TRAFFIC_REQUEST_FIGURES for a service in that array. */
void hm_site_report_add_figures(struct hm_site_report *report, const char *service,
                                struct hm_bytes reply);
/* Fills the empty `needs` with what the report requires of summaries. Call this after the figures.
 */
void hm_site_report_name_needs(const struct hm_site_report *report, struct hm_summary_needs *needs);
/* Adds a page of all instances, or of such summaries, and copies what it needs. */
void hm_site_report_add_page(struct hm_site_report *report, const struct hm_instances_reply *page);
/* Adds the rest of the cluster's state, from a survey that is complete at `now_ms` (Unix time). */
void hm_site_report_add_survey(struct hm_site_report *report, struct hm_cluster_survey *survey,
                               uint64_t now_ms);
/* Returns a new object with the `severity`, `state`, `pause` and `certificate` of
 * a site at `now_ms` (Unix time), and with `paths`, which has the service, the admitted and the
 * denied clients, the login, the users and the state of "/" and of each route or guard. */
json_t *hm_site_report_describe(const struct hm_site_report *report,
                                const struct hm_listed_site *entry, uint64_t now_ms);
/* Also accepts a zeroed struct. */
void hm_site_report_fini(struct hm_site_report *report);
