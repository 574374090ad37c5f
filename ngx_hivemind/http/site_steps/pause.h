/* `hivemind pause`: the requests that need a paused service (core/sites/service_pause.h). */
#pragma once

#include "ngx_hivemind/http/request/site_request.h"
#include "ngx_hivemind/http/upstream/upstream_request.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The step that returns status 503 if the service of the path, or of its login, is paused. */
ngx_int_t ngx_http_hivemind_check_pause(struct ngx_http_hivemind_site_request *request);
/* Returns true if a pause keeps the client from the upstream's target. This covers what the step
 * cannot see: upstreams with service=, subrequests, error pages, and pauses that begin later. */
[[nodiscard]] bool
ngx_http_hivemind_is_target_paused(const struct ngx_http_hivemind_upstream_request *request);

#pragma GCC visibility pop
