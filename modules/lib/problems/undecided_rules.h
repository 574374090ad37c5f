/* The problem that nginx keeps sites or splits which differ from those of a restored cluster. */
#pragma once

#include "core/plugin_host/output/problem_list.h"

/* Adds the problem if the untrusted reply to HM_SITE_REQUEST_LIST_UNDECIDED has a name. */
void hm_undecided_rules_report(struct hm_bytes reply, struct hm_problem_list *list);
