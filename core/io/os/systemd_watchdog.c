#include "core/io/os/systemd_watchdog.h"

#include "core/io/os/loop_handles.h"
#include "core/io/os/systemd_notify.h"

#include <stdlib.h>
#include <unistd.h>

/* More than the customary two, so that nearly the whole timeout is available for a pause. */
#define NOTIFICATIONS_PER_TIMEOUT 12u

struct hm_watchdog {
    struct hm_timer *timer;
    hm_ms interval_ms;
};

static void send_keep_alive(void *user)
{
    struct hm_watchdog *watchdog = user;
    hm_systemd_notify("WATCHDOG=1");
    hm_timer_set(watchdog->timer, watchdog->interval_ms);
}

/* Returns 0 if the variable is not set or is not a number. */
static uint64_t read_environment_number(const char *name)
{
    const char *text = getenv(name);
    return text ? strtoull(text, NULL, 10) : 0;
}

struct hm_watchdog *hm_watchdog_open(uv_loop_t *loop)
{
    hm_ms timeout_ms = read_environment_number("WATCHDOG_USEC") / 1000;
    uint64_t pid = read_environment_number("WATCHDOG_PID");
    if (timeout_ms == 0 || (pid != 0 && pid != (uint64_t)getpid())) {
        return NULL;
    }
    struct hm_watchdog *watchdog = hm_alloc(1, sizeof *watchdog);
    watchdog->interval_ms = hm_max(timeout_ms / NOTIFICATIONS_PER_TIMEOUT, 1);
    watchdog->timer = hm_timer_open(loop, send_keep_alive, watchdog);
    hm_timer_set(watchdog->timer, 0);
    return watchdog;
}

void hm_watchdog_extend(struct hm_watchdog *watchdog)
{
    if (watchdog) {
        hm_systemd_notify("EXTEND_TIMEOUT_USEC=3600000000");
        hm_timer_set(watchdog->timer, 0); /* the next keep-alive restores the normal timeout */
    }
}

void hm_watchdog_close(struct hm_watchdog *watchdog)
{
    if (watchdog) {
        hm_timer_close(watchdog->timer);
        hm_free(watchdog);
    }
}
