/* Controls how nginx buffers a response that is large, or has no length. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The step that passes on each part of a stream, sizes the buffer of a download, and limits the
 * response's temporary file (temp_files.h). Must follow every step that can disable buffering.
 * Never fails. */
ngx_int_t ngx_http_hivemind_control_buffering(ngx_http_request_t *r);

#pragma GCC visibility pop
