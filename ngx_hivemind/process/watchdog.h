/* The watchdog of the node's process. nginx's master kills a node process whose event loop has made
 * no progress for a minute, and then respawns the process as after a crash. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>

#include <uv.h>

/* The signal of the watchdog's timer. nginx does not use this signal, and its default action is to
 * ignore it. The master must block the signal except while it waits for signals. */
#define NGX_HIVEMIND_WATCHDOG_SIGNAL SIGURG

/* In the master, after nginx has daemonized: starts to monitor all children that run `node_main`,
 * including those of earlier cycles. Does nothing if the watchdog is running. A failure is logged,
 * and the other functions then have no effect. */
void ngx_hivemind_watchdog_start(ngx_spawn_proc_pt node_main, ngx_log_t *log);
/* In the master: stops the watchdog, so that nginx can unload the module. */
void ngx_hivemind_watchdog_stop(void);
/* In the master, before it forks a node: gives the process in ngx_process_slot a full timeout. */
void ngx_hivemind_watchdog_reset(void);

/* In a child that is not a node: unmaps the watchdog's memory, so that a compromised worker cannot
 * make the master kill the node. */
void ngx_hivemind_watchdog_detach(void);

/* In the node's process: reports each iteration of `loop` as progress. Call once. */
void ngx_hivemind_watchdog_attach(uv_loop_t *loop);
/* In the node's process: extends the timeout by one hour until the loop runs again. Call before
 * startup work that blocks the loop. */
void ngx_hivemind_watchdog_extend(void);
