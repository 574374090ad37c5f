/* The page of `hivemind_status`: the routing table as JSON, or its metrics for Prometheus.
 * Also the page of `hivemind_ready`. */
#pragma once

#include "core/base/bytes.h"

#include <ngx_http.h>

/* Sends the status page, and returns a content handler result. `add_scores` appends the router
 * scores to the JSON; if it returns false, the response is 400. */
ngx_int_t ngx_http_hivemind_send_status(ngx_http_request_t *r,
                                        bool (*add_scores)(ngx_http_request_t *r,
                                                           struct hm_buf *text));

/* The handler of `hivemind_ready`: status 200 if the routing table is complete and this machine is
 * not drained, otherwise 503. */
ngx_int_t ngx_http_hivemind_send_readiness(ngx_http_request_t *r);
