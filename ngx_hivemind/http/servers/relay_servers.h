/* Reads the relays of `announce --to` (protocol/service_blocks.h) from the configuration, so that
 * this nginx can connect to their targets directly (common/attempts.c). */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* Fills `relays` of the core module's configuration. Call after the guarded servers are marked.
 * Returns NGX_ERROR if memory is exhausted. */
ngx_int_t ngx_http_hivemind_list_relays(ngx_conf_t *cf, const ngx_http_core_main_conf_t *core);

#pragma GCC visibility pop
