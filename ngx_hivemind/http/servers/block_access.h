/* Restricts the service blocks (protocol/service_blocks.h) to this machine and the nginx members,
 * and leaves the timeouts for slow clients to those proxies. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* Marks the guarded servers, and installs the handlers if there is such a server. Call after the
 * configuration is parsed. Returns NGX_ERROR if memory is exhausted. */
ngx_int_t ngx_http_hivemind_guard_servers(ngx_conf_t *cf, ngx_http_core_main_conf_t *core);
/* Raises the timeouts of `location` if `server` is guarded. Call for the server and for each of its
 * locations, after nginx has merged their settings. */
void ngx_http_hivemind_lift_guarded_timeouts(const ngx_http_core_srv_conf_t *server,
                                             ngx_http_core_loc_conf_t *location);

#pragma GCC visibility pop
