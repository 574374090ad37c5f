/* Runs a client's SELECT in a child process with resource limits. A few hundred bytes of SQL can
 * consume any amount of memory, and some SQLite operations cannot be interrupted. */
#pragma once

#include "modules/roles/store/limits.h"

#include <hivemind/base.h>

struct hm_cli;

/* CPU time limit for a slow client request: a SELECT, or a list scan. */
#define HM_STORE_SLOW_MS 1000u

/* Runs hm_reader_query in a child process and appends its result to `out`. Returns that
 * function's errors, or HM_IO if the process cannot be started. Blocks for at most two seconds. */
HM_MUST_USE enum hm_status hm_store_run_query(const char *path, struct hm_bytes sql,
                                              struct hm_buf *out, struct hm_buf *why);
/* Implements the child process: `hivemind store query-file FILE`, with SQL on standard input. */
int hm_store_serve_query(struct hm_cli *cli);
