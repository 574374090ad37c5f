/* Closes the idle backend connections to the addresses that `drain --wait` waits for
 * (routing/idle_marks.h), whether the module's pool or nginx's `keepalive` module stores them. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>

#pragma GCC visibility push(hidden)

/* Starts to watch the marks. Call once in each worker. */
void ngx_http_hivemind_start_idle_sweep(ngx_cycle_t *cycle);

#pragma GCC visibility pop
