/* The page of `hivemind_status`: the routing table as JSON, or its metrics for Prometheus. */
#pragma once

#include "ngx_hivemind/ngx_hivemind.h"

#include <ngx_http.h>

/* Answers a request for the page, and returns what a content handler of nginx returns. `add_scores`
 * adds to the JSON text what the upstreams know; if it returns false the answer is 400. */
ngx_int_t ngx_http_hivemind_send_status(ngx_http_request_t *r,
                                        bool (*add_scores)(ngx_http_request_t *r,
                                                           struct hm_buf *text));
