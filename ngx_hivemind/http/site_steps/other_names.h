/* The other sites that a request names: through its `server` block, its Host header, or
 * X-Forwarded-Host and Forwarded. A backend may serve any of them. */
#pragma once

#include "ngx_hivemind/http/request/site_request.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The step that runs the access steps for each of these sites, and adds to `states_login`. */
ngx_int_t ngx_http_hivemind_check_other_names(struct ngx_http_hivemind_site_request *request);

#pragma GCC visibility pop
