/* Keeps a cache in front of nginx from storing a restricted page, and serving it to everyone. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* Note that the request, or a subrequest, has passed a login or an allowlist. An allowlist counts
 * only if a header names the client, as a cache in front does. Both return false if memory is
 * exhausted. */
[[nodiscard]] bool ngx_http_hivemind_note_passed_login(ngx_http_request_t *r);
[[nodiscard]] bool ngx_http_hivemind_note_passed_allowlist(ngx_http_request_t *r);

/* The step that marks the response of such a request as private, unless its route states otherwise
 * and the response sets no cookie behind a login. Returns NGX_ERROR if memory is exhausted. */
ngx_int_t ngx_http_hivemind_exclude_shared_caches(ngx_http_request_t *r);

#pragma GCC visibility pop
