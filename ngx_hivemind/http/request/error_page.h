/* The page for an error that has a reason (reasons.h). It replaces nginx's built-in page, and shows
 * the status, the request's ID, and the message of ngx_http_hivemind_refuse_as_paused. It never
 * shows the reason, which would reveal internal sites. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The response step that writes the page, and sets its type and length. Leaves the responses of
 * `error_page` and of applications unchanged. Returns NGX_ERROR if memory is exhausted. */
ngx_int_t ngx_http_hivemind_prepare_error_page(ngx_http_request_t *r);
/* Call after the configuration is parsed. Adds the body filter that sends the page. */
void ngx_http_hivemind_add_error_page_filter();

#pragma GCC visibility pop
