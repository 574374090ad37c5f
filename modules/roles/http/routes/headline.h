/* The state of the cluster in a few words. */
#pragma once

#include "modules/lib/problems/cluster_survey.h"
#include "modules/roles/http/routes/severity.h"

/* Appends the headline for a complete survey and its list of problems, and returns the severity of
 * the headline. Unless `site_warning` is null, only a critical problem replaces that text.
 * `stopping_hosts` is the result of hm_stopping_report_list_needed. The first problems that the
 * headline refers to get the key `in_headline`. */
enum hm_severity hm_headline_write(const struct hm_cluster_survey *survey, const json_t *problems,
                                   const char *site_warning, json_t *stopping_hosts,
                                   struct hm_buf *out);
