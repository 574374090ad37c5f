/* The request ID for a server that names its upstream only in a variable. */
#pragma once

#include "ngx_hivemind/http/upstream/upstream_request.h"

#pragma GCC visibility push(hidden)

/* Such a server is not known to use the cluster until now, so this step adds the ID, and builds the
 * request for the backend again. Returns NGX_OK or NGX_ERROR. */
ngx_int_t ngx_http_hivemind_add_late_request_id(struct ngx_http_hivemind_upstream_request *request);

#pragma GCC visibility pop
