/* What failing checks found, which only the hosts of the services know. */
#pragma once

#include "modules/http/handle_request.h"

#define HM_HTTP_CHECK_HOSTS_MAX 16u /* hosts to ask */

struct hm_http_failing_checks {
    struct hm_name hosts[HM_HTTP_CHECK_HOSTS_MAX];
    struct hm_checks_reply states[HM_HTTP_CHECK_HOSTS_MAX]; /* what each has said */
    uint32_t count;
    uint32_t next;
    bool is_at_host; /* the next reply is that of a host, which may send any message */
};

/* Sends `query`, an instances_query, and if `wants_outputs` asks the hosts of services that are not
 * served what their checks found, which takes a second where a host is silent. To be called by a
 * handler with each `reply`; true: this one is the answer to `query`. `call->own` is a struct
 * hm_http_failing_checks. */
bool hm_http_ask_checks(struct hm_http_call *call, const struct hm_message *reply,
                        const struct hm_message *query, bool wants_outputs);
