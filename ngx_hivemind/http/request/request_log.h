/* The directive `hivemind_request_log`: which requests are logged, and to which file. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

struct ngx_http_hivemind_location;

/* The handler of the directive. */
char *ngx_http_hivemind_set_request_log(ngx_conf_t *cf, ngx_command_t *command, void *data);
/* Chooses the file of the block that nginx is merging. Returns NGX_ERROR if memory is exhausted. */
[[nodiscard]] ngx_int_t
ngx_http_hivemind_merge_request_log(ngx_conf_t *cf, const struct ngx_http_hivemind_location *parent,
                                    struct ngx_http_hivemind_location *child);
/* Call at the end of the `http` block. Returns NGX_ERROR if memory is exhausted. */
[[nodiscard]] ngx_int_t ngx_http_hivemind_add_request_log(ngx_conf_t *cf,
                                                          ngx_http_core_main_conf_t *core);
/* Call after the whole configuration is parsed, because `error_log` may follow the `http` block.
 * Returns NGX_ERROR if memory is exhausted. */
[[nodiscard]] ngx_int_t ngx_http_hivemind_open_request_logs(ngx_cycle_t *cycle);

#pragma GCC visibility pop
