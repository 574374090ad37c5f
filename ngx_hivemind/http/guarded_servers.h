/* Restricts the guarded blocks (protocol/guarded_blocks.h) to this machine and the nginx members.
 */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* Marks the guarded servers, and installs the handlers if there is such a server. Call after the
 * configuration is parsed. Returns NGX_ERROR if memory is exhausted. */
ngx_int_t ngx_http_hivemind_guard_servers(ngx_conf_t *cf, ngx_http_core_main_conf_t *core);

#pragma GCC visibility pop
