/* Names and sentences for the codes of availability.h. All results are static. A code may come from
 * another node, so every function accepts any value. */
#pragma once

#include "core/service/availability.h"

/* Return the stable name of a code in JSON, such as "zero_share", or "unknown". */
const char *hm_condition_name(enum hm_instance_condition condition);
const char *hm_rank_name(enum hm_rank rank);
const char *hm_verdict_name(enum hm_verdict verdict);
const char *hm_cause_name(enum hm_cause cause);

/* Returns the start of an instance's `reason`; empty for a healthy instance. */
const char *hm_condition_text(enum hm_instance_condition condition);
/* Returns a clause that says why a service or site is unavailable. */
const char *hm_cause_text(enum hm_cause cause);
/* Returns a sentence, without a period, that says how to end such an outage. */
const char *hm_cause_remedy(enum hm_cause cause);
