/* Derives cluster problems from the list of certificates. */
#pragma once

#include <hivemind/control.h>

/* Adds the problem `certificate_expiring` for each expiry time of an overdue certificate. `reply`
 * is the untrusted response to HM_NGINX_REQUEST_CERTIFICATES; invalid entries are skipped. */
void hm_certificate_problems_report(struct hm_bytes reply, struct hm_problem_list *list);
