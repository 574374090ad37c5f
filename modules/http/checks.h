/* Fetches the output of failing health checks, which only the services' hosts have. */
#pragma once

#include "modules/http/request_context.h"

#define HM_HTTP_CHECK_HOSTS_MAX 16u /* hosts to ask */

struct hm_http_failing_checks {
    struct hm_name hosts[HM_HTTP_CHECK_HOSTS_MAX];
    struct hm_checks_reply states[HM_HTTP_CHECK_HOSTS_MAX]; /* the reply of each host */
    uint32_t count;
    uint32_t next;
    bool is_at_host; /* the next reply comes from a host, and may be any message */
};

/* Sends `query`, an instances_query. If `wants_outputs` is true, also fetches check output from
 * the hosts of unserved services, which takes a second for an unresponsive host. The handler
 * calls this with each `reply`; it returns true when `reply` is the reply to `query`.
 * `call->own` is a struct hm_http_failing_checks. */
bool hm_http_query_checks(struct hm_http_call *call, const struct hm_message *reply,
                          const struct hm_message *query, bool wants_outputs);
