/* Keep-alive notifications for systemd's watchdog (WatchdogSec=). The event loop sends them, so
 * systemd restarts a process whose loop hangs. */
#pragma once

#include <uv.h>

struct hm_watchdog;

/* Starts the notifications. Returns NULL if the service manager expects none from this process
 * ($WATCHDOG_USEC, $WATCHDOG_PID). The other functions accept NULL. */
struct hm_watchdog *hm_watchdog_open(uv_loop_t *loop);
/* Extends the timeout to one hour until the loop runs again. Call before a node starts, because
 * loading a data directory blocks the loop. */
void hm_watchdog_extend(struct hm_watchdog *watchdog);
/* Stops the notifications and frees the watchdog. The loop must run once more. */
void hm_watchdog_close(struct hm_watchdog *watchdog);
