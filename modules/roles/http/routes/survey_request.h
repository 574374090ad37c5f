/* Runs the survey of the cluster (cluster_survey.h) for a request. */
#pragma once

#include "modules/lib/problems/cluster_survey.h"
#include "modules/roles/http/server/listing.h"

/* Receives the instances that a survey reads. */
struct hm_http_survey_reader {
    /* Gets the pages of all instances, below feature level 14, and must add them to the survey. */
    hm_http_page_handler *add_page;
    /* Gets the examples in the summaries, which the survey has already added. May be null. */
    hm_http_page_handler *add_examples;
};

/* Starts the zeroed `survey` if `reply` is null, and otherwise continues it. `add_page` may be null
 * only if the survey reads no instances. The handler has nothing else to do while the result is
 * false. Returns true when the survey is complete; the caller frees the survey. */
[[nodiscard]] bool hm_http_survey_continue(struct hm_http_call *call,
                                           const struct hm_message *reply,
                                           struct hm_cluster_survey *survey,
                                           struct hm_http_survey_reader reader);
/* Likewise for a handler without data of its own. Returns the complete survey, which the call owns,
 * or null. */
[[nodiscard]] struct hm_cluster_survey *hm_http_survey_run(struct hm_http_call *call,
                                                           const struct hm_message *reply);
/* Likewise for hm_cluster_survey_limit_to_voters. The first `reply` is the list of members. */
[[nodiscard]] struct hm_cluster_survey *hm_http_survey_voters(struct hm_http_call *call,
                                                              const struct hm_message *reply);
