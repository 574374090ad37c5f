/* The JSON line that describes a finished request. docs/reference/nginx.md lists its fields. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* Writes at most NGX_HIVEMIND_LOG_LINE_BYTES_MAX bytes of ASCII, including the newline, and returns
 * their end. */
[[nodiscard]] u_char *ngx_http_hivemind_write_log_line(ngx_http_request_t *r, u_char *out);

/* Returns the date with which a line begins, as the Unix time of that date's midnight in UTC.
 * Returns 0 if `line` is not the beginning of a line. */
[[nodiscard]] time_t ngx_http_hivemind_read_log_day(const char *line);

#pragma GCC visibility pop
