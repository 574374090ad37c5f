/* Detects connection-based authentication. With NTLM and Negotiate, a backend attributes all later
 * requests on a connection to the user who has authenticated on that connection. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#include <stdbool.h>

#pragma GCC visibility push(hidden)

/* Returns true if the upstream request of `r`, which nginx must have built, has such credentials.
 * For protocols other than HTTP/1, only the client's headers are examined. `line_end` is the
 * result of ngx_http_hivemind_find_request_line_end. */
bool ngx_http_hivemind_has_connection_auth(const ngx_http_request_t *r, const u_char *line_end);

#pragma GCC visibility pop
