/* Reads from the routing table why a request finds no instance. */
#pragma once

#include "ngx_hivemind/common/attempts.h"
#include "ngx_hivemind/http/request/reasons.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* What the table has for the service and the virtual host of a target. Only `has_working` depends
 * on tags. */
struct ngx_http_hivemind_service_summary {
    bool exists;
    bool has_split;
    bool has_healthy;
    bool has_working; /* an endpoint passes its check, and its host is not known to be down */
};

/* Returns a zeroed summary if the table cannot be read. */
struct ngx_http_hivemind_service_summary
ngx_http_hivemind_summarize_service(const struct hm_balance_target *target);
/* Returns the reason for an error of ngx_hivemind_choose. */
enum ngx_hivemind_reason ngx_http_hivemind_explain_no_endpoint(const struct ngx_hivemind_peer *peer,
                                                               enum hm_status status);

#pragma GCC visibility pop
