/* Builds the request for the backend again, from other headers than the client has sent. The
 * client's request stays as it is. A variable that nginx has evaluated for the first build, such as
 * $http_x_real_ip in `proxy_set_header`, keeps its value. */
#pragma once

#include "ngx_hivemind/http/upstream/upstream_request.h"

#pragma GCC visibility push(hidden)

/* Uses `request->kept_headers` if set, and adds `extra`, which may be nullptr. Discards earlier
 * edits of the built request. Returns NGX_OK or NGX_ERROR. */
[[nodiscard]] ngx_int_t
ngx_http_hivemind_rebuild_request(const struct ngx_http_hivemind_upstream_request *request,
                                  ngx_table_elt_t *extra);

#pragma GCC visibility pop
