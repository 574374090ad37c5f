/* TLS to the instances of a service with the tag backend-https. The module switches TLS on for each
 * try, because a variable scheme in `proxy_pass` would slow down every request, and would be fixed
 * before a waiting request has an instance. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#include <stdbool.h>

#pragma GCC visibility push(hidden)

/* Creates the TLS context of the cycle, which does not verify certificates. Call after the
 * configuration is parsed. */
ngx_int_t ngx_http_hivemind_create_backend_tls(ngx_conf_t *cf);

/* Selects TLS or plain HTTP for the next try of a location with `proxy_pass http://`. Has no effect
 * on other protocols, such as FastCGI. Returns NGX_OK if the scheme has changed, NGX_DECLINED if it
 * has not, or NGX_ERROR if memory is exhausted. The try must not proceed after an error. */
ngx_int_t ngx_http_hivemind_select_backend_tls(ngx_http_request_t *r, bool uses_tls);

/* The worker's cache of TLS sessions, for all upstreams. `key` identifies the endpoint and the TLS
 * settings. Resuming returns NGX_OK even without a session, or NGX_ERROR. */
ngx_int_t ngx_http_hivemind_resume_session(ngx_connection_t *connection, uint64_t key);
void ngx_http_hivemind_save_session(ngx_connection_t *connection, uint64_t key);

#pragma GCC visibility pop
