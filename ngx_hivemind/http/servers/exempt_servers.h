/* The servers with `hivemind_site_rules off`. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* Rejects `hivemind_site_rules off` on a port that serves the cluster. Every client of that port
 * could select the server with the Host header, and so avoid the rules of a restricted site. Call
 * after the configuration is parsed. Logs the reason and returns NGX_ERROR. */
ngx_int_t ngx_http_hivemind_check_exempt_servers(ngx_conf_t *cf,
                                                 const ngx_http_core_main_conf_t *core);

#pragma GCC visibility pop
