/* Shared by announce, withdraw and drain: sends a change, and prints which nodes serve it. */
#pragma once

#include "core/cli/cli.h"

/* Sends an announce or change_instance request, and prints the result. `subject` is what changes,
 * and `what` describes the change, or is empty for an announcement. `report` may be NULL; it is
 * valid until the next request, and zero if nothing was changed. Returns the exit code. */
int hm_change_request(struct hm_given *given, const struct hm_message *request, const char *subject,
                      const char *what, struct hm_change_report *report);

/* Warns if nothing listens on a service's port. This is not an error, because services are often
 * announced before they start. */
void hm_warn_closed(const struct hm_name *service, const struct hm_addr *addr);
