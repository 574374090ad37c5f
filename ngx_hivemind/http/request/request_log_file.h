/* A file of the request log. Each worker buffers its lines for at most a second, and appends only
 * whole lines. nginx opens, reopens and closes the file, like its own logs. */
#pragma once

#include "ngx_hivemind/protocol/request_log.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_event.h>

#include <limits.h>

#pragma GCC visibility push(hidden)

/* Leaves room for earlier lines in one atomic write to a pipe. */
constexpr size_t NGX_HIVEMIND_LOG_LINE_BYTES_MAX = 2560;
static_assert(NGX_HIVEMIND_LOG_LINE_BYTES_MAX < PIPE_BUF);

struct ngx_http_hivemind_log_file {
    ngx_str_t path;  /* absolute, and NUL-terminated */
    bool is_default; /* the file has a size limit, and is optional */
    bool is_regular;
    uint8_t number;          /* identifies the file in the memory that the workers share */
    ngx_open_file_t *opened; /* nullptr: the log is not written */
    /* The buffer. Between requests, at least NGX_HIVEMIND_LOG_LINE_BYTES_MAX bytes are free. */
    u_char *start, *used_end, *end;
    ngx_event_t timer;
    enum hm_request_log_fault fault; /* of this worker's last write */
    struct ngx_http_hivemind_log_file *next;
};

/* Creates a missing file with mode 0640, and adds the file to those that nginx opens. Call after
 * the whole configuration is parsed. If the default file is not writable, logs a warning, and
 * leaves `opened` unset. Returns NGX_ERROR if memory is exhausted. */
[[nodiscard]] ngx_int_t ngx_http_hivemind_open_log_file(ngx_cycle_t *cycle,
                                                        struct ngx_http_hivemind_log_file *file);
/* Accepts the line that the caller has written from `used_end` to `line_end`. */
void ngx_http_hivemind_commit_log_line(struct ngx_http_hivemind_log_file *file, u_char *line_end);

#pragma GCC visibility pop
