/* The router's scores on the page of `hivemind_status`. */
#pragma once

#include "core/base/bytes.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* Adds the scores of each routed upstream to the JSON text of the routing table, for the location
 * in
 * `?client=` or else the requester's. Returns false if the location is invalid. */
bool ngx_http_hivemind_add_scores(ngx_http_request_t *r, struct hm_buf *text);

#pragma GCC visibility pop
