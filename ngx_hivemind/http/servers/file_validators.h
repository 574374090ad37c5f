/* Sends the static files of a service block. nginx derives its validators from a file's time and
 * size, which reproducible builds keep, and which differ between machines. A small file therefore
 * gets a hash of its content as its ETag, and no Last-Modified. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* A handler of the content phase. Returns NGX_DECLINED, for nginx's own handler, unless the request
 * reads a regular file of a service block. */
ngx_int_t ngx_http_hivemind_send_block_file(ngx_http_request_t *r);

#pragma GCC visibility pop
