/* PHP applications protect their data with .htaccess files, which nginx does not read. Their
 * plugins create such directories at any time, so the block of a PHP application tests each
 * request. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* A handler of the post-read phase. Returns status 404 if the path is below a directory whose
 * .htaccess denies everyone, or 503 if that path is a probe. Otherwise returns NGX_DECLINED. */
ngx_int_t ngx_http_hivemind_check_directories(ngx_http_request_t *r);

#pragma GCC visibility pop
