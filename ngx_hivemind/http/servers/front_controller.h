/* The block of a PHP application runs /index.php for a missing path, and the query can then select
 * any page. A route that opens files of a restricted application must not open that script. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* A handler of the pre-access phase. Returns status 404 if /index.php would run for a path whose
 * route names an existing file or directory, and admits clients that /index.php does not admit.
 * Otherwise returns NGX_DECLINED, so a public route such as /feed still reaches the script. */
[[nodiscard]] ngx_int_t ngx_http_hivemind_check_front_controller(ngx_http_request_t *r);

#pragma GCC visibility pop
