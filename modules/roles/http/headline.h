/* The state of the cluster in a few words. */
#pragma once

#include "core/programs/hivemind/problems/cluster_survey.h"
#include "modules/roles/http/severity.h"

/* Appends the headline for a complete survey and its list of problems, and returns the severity of
 * the headline. Unless `site_warning` is null, only a critical problem replaces that text. */
enum hm_severity hm_headline_write(const struct hm_cluster_survey *survey, const json_t *problems,
                                   const char *site_warning, struct hm_buf *out);
