/* The directive `hivemind` in an HTTP `upstream` block, and its parameters. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The module's handler `create_srv_conf`. */
void *ngx_http_hivemind_create_upstream_conf(ngx_conf_t *cf);
/* The handler of the directive. */
char *ngx_http_hivemind_set_upstream(ngx_conf_t *cf, ngx_command_t *command, void *data);
/* Call after the configuration is parsed. Logs the reason and returns NGX_ERROR if an upstream has
 * another balancing method too, or if two upstreams share a sticky cookie. */
ngx_int_t ngx_http_hivemind_check_upstreams(ngx_conf_t *cf);

#pragma GCC visibility pop
