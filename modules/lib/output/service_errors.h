/* The problem and the event `service_errors`. */
#pragma once

#include "core/plugin_host/output/problem_list.h"
#include "core/wire/message.h"

/* Returns the message for HM_TRAFFIC_REQUEST_ERRORS (core/wire/traffic_requests.h). */
struct hm_message hm_service_errors_query(void);
/* Appends a plain sentence such as "service shop returns errors in version v2". `versions` is an
 * untrusted array of tags. */
void hm_service_errors_describe(const char *service, const json_t *versions, struct hm_buf *out);
/* Adds a problem for each failing service in the reply to the query, unless the list already
 * reports that service as down. An empty or invalid reply adds nothing. */
void hm_service_errors_report(struct hm_bytes reply, struct hm_problem_list *list);
