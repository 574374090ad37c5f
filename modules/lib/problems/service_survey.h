/* What the list of cluster problems needs to know about the services. The source is either the
 * node's summaries, which omit most services that are well, or a listing of all instances. The
 * memory grows with the number of services and hosts, not with the number of instances. */
#pragma once

#include "core/service/availability.h"
#include "core/service/service_summaries.h"

#include <jansson.h>

/* Some instances of a service that are not healthy. */
struct hm_faulty_instances {
    size_t count;
    struct hm_buf reasons; /* "HOST: REASON; ..." for the first HM_FAULTY_NAMED_MAX instances */
};

struct hm_service_summary {
    struct hm_name name;
    struct hm_name first_host;
    size_t count;
    bool has_drained; /* an instance is drained */
    struct hm_instance_set instances;
    struct hm_faulty_instances unhealthy; /* not healthy, and not drained */
    struct hm_faulty_instances failing;   /* the same, without those that await their first check */
};

/* The first route that was found to a service. */
struct hm_route_summary {
    struct hm_name target;
    struct hm_name service; /* of the site */
    struct hm_bytes vhost;
    bool is_login; /* `target` is a login service of the site */
};

/* A zeroed struct is a valid empty survey. */
struct hm_service_survey {
    struct hm_service_summary *services;
    size_t service_count;
    size_t service_total;           /* including the services that the summaries omit */
    struct hm_instance_pager pager; /* of the summaries */
    struct hm_route_summary *routes;
    size_t route_count;
    struct hm_outage *site_outages;
    size_t site_outage_count;
    struct hm_name *lost_services; /* unavailable with the cause HM_CAUSE_HOST_FAILED */
    size_t lost_service_count;
    struct hm_name *absent_services; /* unavailable with the cause HM_CAUSE_NO_INSTANCE */
    size_t absent_service_count;
    struct hm_name *unresponsive_services; /* listed with the cause HM_CAUSE_UNRESPONSIVE */
    size_t unresponsive_service_count;
    /* Objects with lower-case names as keys, or NULL before the first page. */
    json_t *service_names; /* the values are indexes in `services` */
    json_t *host_names;
    json_t *route_targets;
    json_t *unavailable_names; /* the services in the list of outages, with their causes */
    json_t *expired_services;
    json_t *expired_sites;
    struct hm_arena arena;
};

/* Adds a page, and copies what it needs. The instances of a service must be consecutive. */
void hm_service_survey_add_page(struct hm_service_survey *survey,
                                const struct hm_instances_reply *page);
/* Adds the response to a service_summaries_query with the cursor of `survey->pager`, and copies
 * what it needs. Returns the examples, which point into `reply` and `arena`. Their status is not
 * HM_OK if the summaries are incomplete. */
struct hm_instances_reply hm_service_survey_add_summaries(struct hm_service_survey *survey,
                                                          const struct hm_service_summaries *reply,
                                                          struct hm_arena *arena);
/* Adds the routes and the expired outages from the reply to HM_BROKEN_ROUTES_REQUEST. */
void hm_service_survey_add_broken_routes(struct hm_service_survey *survey, struct hm_bytes lines);
/* Copies the outages from the response to an outages_query. */
void hm_service_survey_add_outages(struct hm_service_survey *survey,
                                   const struct hm_instances_reply *reply);
/* Returns why a service is unavailable, which may be HM_CAUSE_NO_INSTANCE, or HM_CAUSE_NONE. The
 * service must have an outage, or be the target of a route, or be named in summary_query.h. */
enum hm_cause hm_service_survey_cause(const struct hm_service_survey *survey,
                                      const struct hm_name *service);
/* Returns true if an instance of the service is drained. */
bool hm_service_survey_has_drained(const struct hm_service_survey *survey,
                                   const struct hm_name *service);
/* Returns the cause in the list of outages, or HM_CAUSE_NONE. Unlike the instances, that list shows
 * whether a drain or a loss has left only drained instances. */
enum hm_cause hm_service_survey_outage_cause(const struct hm_service_survey *survey,
                                             const struct hm_name *service);
/* Returns true if the list of outages has the service, with any cause. */
bool hm_service_survey_has_outage(const struct hm_service_survey *survey,
                                  const struct hm_name *service);
/* Returns true if a host among the departures has an instance. */
bool hm_service_survey_has_host(const struct hm_service_survey *survey, const struct hm_name *host);
/* Frees the survey, and leaves it empty. */
void hm_service_survey_fini(struct hm_service_survey *survey);
