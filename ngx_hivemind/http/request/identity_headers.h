/* The request headers from which a backend learns who the user is. On a site with the key `login`,
 * only the login can set these headers. */
#pragma once

#include "core/base/bytes.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#include <stdbool.h>

#pragma GCC visibility push(hidden)

/* The next three functions return false if memory is exhausted; the request must then fail. */

/* Replaces the headers of a main request with the client's headers, except those that could carry
 * an identity. With `has_password`, also omits Authorization from now on. */
bool ngx_http_hivemind_remove_identity(ngx_http_request_t *r, bool has_password);
/* Likewise, and adds the identity in `answer`, the response headers of a login service. */
bool ngx_http_hivemind_set_identity(ngx_http_request_t *r, const ngx_list_t *answer);
/* Likewise for a request with a password, and adds Remote-User with a copy of `name`. */
bool ngx_http_hivemind_set_user(ngx_http_request_t *r, struct hm_bytes name);
/* Returns true if one of those functions has replaced the headers of the main request. */
bool ngx_http_hivemind_has_trusted_headers(const ngx_http_request_t *r);
/* Returns the headers as the client has sent them. Allowlists need the forwarding headers that
 * ngx_http_hivemind_remove_identity removes. */
const ngx_list_part_t *ngx_http_hivemind_client_headers(const ngx_http_request_t *r);

#pragma GCC visibility pop
