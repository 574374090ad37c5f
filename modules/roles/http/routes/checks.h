/* Fetches the output of failing health checks, which only the services' hosts have. */
#pragma once

#include "modules/roles/http/server/listing.h"

#define HM_HTTP_CHECK_HOSTS_MAX 16u /* hosts to ask */

struct hm_http_failing_checks {
    struct hm_name hosts[HM_HTTP_CHECK_HOSTS_MAX];
    struct hm_checks_reply states[HM_HTTP_CHECK_HOSTS_MAX]; /* the reply of each host */
    uint32_t count;
    uint32_t next;
    enum {
        HM_HTTP_CHECKS_CHOOSING, /* the first listing finds the hosts */
        HM_HTTP_CHECKS_AT_HOST,  /* the next reply comes from a host, and may be any message */
        HM_HTTP_CHECKS_LISTING,  /* the second listing has the output */
    } stage;
    bool wants_outputs;
    hm_http_page_handler *add_page; /* for the first listing; may be NULL */
};

/* Like hm_http_list_instances. If `wants_outputs` is true, first fetches check output from the
 * hosts of unserved instances, which takes a second for an unresponsive host. `add_page` may be
 * NULL, and must keep its results only in `call->listing`, because the listing may start again.
 * `call->own` is a struct hm_http_failing_checks. */
HM_MUST_USE bool hm_http_list_with_checks(struct hm_http_call *call, const struct hm_message *reply,
                                          const struct hm_instances_page_query *filter,
                                          bool wants_outputs, hm_http_page_handler *add_page,
                                          struct hm_message *outcome);
