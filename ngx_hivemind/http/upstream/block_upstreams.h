/* The second hop: the connection from a service block to its application, which is the target of a
 * relay or PHP-FPM. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* Makes the upstreams of the guarded servers apply transport_rules.h. Call after those servers are
 * marked. */
void ngx_http_hivemind_adopt_block_upstreams(const ngx_http_core_main_conf_t *core);

#pragma GCC visibility pop
