/* Collects the cluster state from which cluster_problems.h derives the list of problems. The survey
 * does no I/O. The caller sends each query to a node and passes the reply back:
 *
 *     while (hm_cluster_survey_next_query(&survey, &query)) {
 *         hm_cluster_survey_record_reply(&survey, send(&query));
 *     }
 */
#pragma once

#include "core/state/view/scopes.h"
#include "modules/lib/problems/service_survey.h"
#include "modules/lib/problems/summary_query.h"
#include "modules/lib/problems/token_lifetimes.h"

enum hm_survey_step {
    HM_SURVEY_STATUS,
    HM_SURVEY_CONTROL,
    /* Lists all instances, below feature level 14. It precedes the large results, because it may
     * have to wait. */
    HM_SURVEY_SERVICES,
    HM_SURVEY_MEMBERS,
    HM_SURVEY_DEPARTURES,
    HM_SURVEY_TOKENS,
    HM_SURVEY_TOKEN_LIFETIMES,
    HM_SURVEY_BROKEN_ROUTES,
    /* Replaces HM_SURVEY_SERVICES from feature level 14, and records its failure as that step's. It
     * needs the departures and the routes, and has one query for each page. */
    HM_SURVEY_SUMMARIES,
    HM_SURVEY_SITES,
    HM_SURVEY_UNDECIDED_RULES,
    HM_SURVEY_PAUSES,
    HM_SURVEY_SPLITS,
    HM_SURVEY_TRAFFIC,
    HM_SURVEY_ROLES, /* one query for each module that reports problems */
    HM_SURVEY_DONE,
};

/* A caller that judges each instance by the rest of the state runs the survey in two parts. */
enum hm_survey_part {
    HM_SURVEY_WHOLE,
    HM_SURVEY_BEFORE_INSTANCES, /* omits the services, the summaries and the sites */
    HM_SURVEY_INSTANCES,        /* has only those steps; see hm_cluster_survey_turn_to_instances */
};

/* A new survey is all zero, except for `modules`. The result of a step that was skipped or has
 * failed stays zero. */
struct hm_cluster_survey {
    bool is_control_unreachable; /* set by a caller that already knows, to avoid another timeout */
    /* Set by the caller: skips the costly queries that reveal only warnings, and tracks the
     * problems (problem_tracking.h). */
    bool is_for_alerts;
    bool skips_stopping_roles; /* set by a caller that reports stopping members itself */
    bool is_for_voters;        /* see hm_cluster_survey_limit_to_voters */
    const struct hm_control_sides *modules; /* the installed modules; must outlive the survey */
    enum hm_survey_part part;               /* set by the caller */
    struct hm_summary_needs needs;          /* the caller may add names before the summaries */
    enum hm_survey_step step;
    size_t module_index; /* index of the module that HM_SURVEY_ROLES queries next */
    struct hm_status_reply status;
    struct hm_control_reply control;
    struct hm_members_reply members;
    /* A caller that receives the instances in pages adds those pages, and then records a reply
     * without instances. */
    struct hm_service_survey services;
    struct hm_service_summaries_query summaries_query; /* made for the first page; in `arena` */
    bool has_all_outages; /* the list of outages is current, so an absent outage has ended */
    struct hm_departure_listing departures; /* the missing machines, and the new members */
    struct hm_tokens_reply tokens;
    struct hm_bytes short_lived_tokens; /* the JSON of HM_SHORT_LIVED_TOKENS_REQUEST */
    struct hm_bytes undecided_rules;    /* the JSON of HM_SITE_REQUEST_LIST_UNDECIDED */
    json_t *pauses;                     /* see paused_services.h; may be NULL */
    struct hm_bytes splits;             /* the JSON of HM_SPLIT_REQUEST_LIST */
    struct hm_bytes service_errors;     /* the JSON of HM_TRAFFIC_REQUEST_ERRORS */
    struct hm_survey_role {
        struct hm_bytes reply;
        const char *error;               /* why the query failed; NULL: it did not fail */
    } roles[HM_CONTROL_SIDES_MAX];       /* in the order of `modules` */
    const char *errors[HM_SURVEY_ROLES]; /* why a step failed; NULL: it did not fail */
    struct hm_arena arena;
};

/* Makes a new survey collect only what voter_state.h needs for the members in `reply`, a successful
 * members_reply, which is copied. Such a survey needs no `modules`. */
void hm_cluster_survey_limit_to_voters(struct hm_cluster_survey *survey,
                                       const struct hm_message *reply);
/* Continues a complete survey of the part HM_SURVEY_BEFORE_INSTANCES with the omitted steps. */
void hm_cluster_survey_turn_to_instances(struct hm_cluster_survey *survey);
/* Stores the next query in `query`. Returns false when the survey is complete. */
bool hm_cluster_survey_next_query(struct hm_cluster_survey *survey, struct hm_message *query);
/* Copies the reply to the last query. An error, a reply of another kind, or HM_MSG_NONE for a
 * missing reply is recorded in `errors`, and the survey continues. */
void hm_cluster_survey_record_reply(struct hm_cluster_survey *survey,
                                    const struct hm_message *reply);
/* Like hm_cluster_survey_record_reply in the step HM_SURVEY_SUMMARIES. Also returns the page's
 * examples, which point into `reply` and `arena`. */
struct hm_instances_reply
hm_cluster_survey_record_summaries(struct hm_cluster_survey *survey,
                                   const struct hm_service_summaries *reply,
                                   struct hm_arena *arena);
/* If the control plane has not responded, both functions can return false. */
bool hm_cluster_survey_has_quorum(const struct hm_cluster_survey *survey);
bool hm_cluster_survey_lacks_quorum(const struct hm_cluster_survey *survey);
bool hm_cluster_survey_has_role(const struct hm_cluster_survey *survey, const char *role);
void hm_cluster_survey_fini(struct hm_cluster_survey *survey);
