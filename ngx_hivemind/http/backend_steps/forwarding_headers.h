/* Only a proxy can send forwarding headers. Otherwise a client on the Internet would choose the
 * address, the port and the path that an application attributes to its request. */
#pragma once

#include "ngx_hivemind/http/upstream/upstream_request.h"

#pragma GCC visibility push(hidden)

/* The step that removes the forwarding headers of an untrusted peer from the request for the
 * backend. It builds that request again, so it must precede every step that edits the request. */
ngx_int_t
ngx_http_hivemind_remove_forwarding_headers(struct ngx_http_hivemind_upstream_request *request);

#pragma GCC visibility pop
