/* Integration with the application's event loop: hivemind_fd and hivemind_step. The server has a
 * private libuv loop, which runs only within a step. That loop's descriptor does not become
 * readable for timers and wake-ups, so they go through a timerfd that the loop watches. */
#include "core/programs/libhivemind/internal.h"

#include <hivemind/system.h>

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/timerfd.h>
#include <unistd.h>

#define DISK_RETRY_MS 1000u
/* Maximum rounds per step, so that the application's other work is not starved. */
#define ROUNDS_MAX 16

/* ---- time ---- */

hm_ms embed_now(struct hivemind_server *server)
{
    const struct hivemind_server_config *config = &server->config;
    return config->now_ms ? config->now_ms(config->clock_context) : uv_now(&server->loop);
}

uint64_t embed_wall_ms(struct hivemind_server *server)
{
    if (server->config.now_ms) {
        return embed_now(server);
    }
    return hm_wall_ms();
}

/* Sets the timer. A delay of 0 fires immediately, and HM_NEVER disarms the timer. */
static void set_alarm(struct hivemind_server *server, hm_ms delay_ms)
{
    struct itimerspec spec = {0};
    if (delay_ms != HM_NEVER) {
        spec.it_value.tv_sec = (time_t)(delay_ms / 1000);
        spec.it_value.tv_nsec = delay_ms ? (long)(delay_ms % 1000) * 1000000 : 1;
    }
    HM_ASSERT(timerfd_settime(server->alarm, 0, &spec, NULL) == 0);
}

void embed_wake(struct hivemind_server *server)
{
    if (server->started && !server->woken) {
        server->woken = true;
        if (!server->stepping) {
            set_alarm(server, 0);
        }
    }
}

static void on_alarm(void *user, int)
{
    struct hivemind_server *server = user;
    uint64_t count;
    (void)!read(server->alarm, &count, sizeof count);
}

/* Returns the earliest deadline, or HM_NEVER. */
static hm_ms find_deadline(struct hivemind_server *server)
{
    hm_ms soonest = hm_logs_deadline(server->logs);
    for (size_t i = 0; i < server->participant_count; i++) {
        const struct hivemind_participant *participant = server->participants[i];
        soonest = hm_min(embed_calls_deadline(participant), soonest);
        soonest = hm_min(participant->changes_at, soonest);
    }
    return hm_min(server->retry_at, soonest);
}

/* Returns the milliseconds until a step is due even without I/O, or HM_NEVER. */
static hm_ms next_step_delay(struct hivemind_server *server)
{
    int of_loop = uv_backend_timeout(&server->loop);
    hm_ms now = embed_now(server);
    hm_ms deadline = find_deadline(server);
    hm_ms left = HM_NEVER;
    if (deadline != HM_NEVER) {
        left = deadline > now ? deadline - now : 0;
    }
    if (server->woken) {
        return 0;
    }
    return of_loop >= 0 && (hm_ms)of_loop < left ? (hm_ms)of_loop : left;
}

int hivemind_timeout_ms(const struct hivemind_server *server)
{
    /* Updating libuv's cached time requires a non-const pointer. */
    struct hivemind_server *own = (struct hivemind_server *)server;
    if (!server->started) {
        return -1;
    }
    if (!server->stepping) {
        uv_update_time(&own->loop);
    }
    hm_ms left = next_step_delay(own);
    return left == HM_NEVER ? -1 : (int)hm_min(left, (hm_ms)INT32_MAX);
}

int hivemind_fd(const struct hivemind_server *server)
{
    return uv_backend_fd(&server->loop);
}

/* ---- the loop ---- */

enum hm_status embed_loop_open(struct hivemind_server *server)
{
    if (uv_loop_init(&server->loop) != 0) {
        return embed_fail(server, HM_IO, "cannot create the event loop: %s", strerror(errno));
    }
    server->alarm = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
    if (server->alarm < 0) {
        int why = errno;
        uv_loop_close(&server->loop);
        return embed_fail(server, HM_IO, "cannot create a timer: %s", strerror(why));
    }
    server->alarm_watch =
        hm_watch_open(&server->loop, server->alarm, HM_WATCH_READ, on_alarm, server);
    HM_ASSERT(server->alarm_watch != NULL);
    return HM_OK;
}

void embed_loop_close(struct hivemind_server *server)
{
    hm_watch_close(server->alarm_watch);
    close(server->alarm);
    while (uv_loop_close(&server->loop) == UV_EBUSY) {
        uv_run(&server->loop, UV_RUN_NOWAIT);
    }
}

/* Handles all ready descriptors without blocking. Returns true if there was any work. */
static bool run_loop(struct hivemind_server *server)
{
    struct pollfd descriptor = {.fd = uv_backend_fd(&server->loop), .events = POLLIN};
    /* The loop polls a descriptor opened by a callback only from its next run, so a run that did
     * any work must be followed by another. */
    bool any = poll(&descriptor, 1, 0) > 0 || uv_backend_timeout(&server->loop) == 0;
    uv_run(&server->loop, UV_RUN_NOWAIT);
    return any;
}

/* Sets the timer to the next deadline. */
static void arm_timer(struct hivemind_server *server)
{
    /* An application that supplies its own clock also schedules the steps. */
    hm_ms left = next_step_delay(server);
    if (server->config.now_ms && left > 0) {
        left = HM_NEVER;
    }
    set_alarm(server, left);
}

/* ---- the disk ---- */

void embed_on_disk_done(void *context, uint64_t, enum hm_status status)
{
    struct hivemind_server *server = context;
    bool failed_before = hm_logs_disk_failed(server->logs);
    hm_logs_disk_done(server->logs, embed_now(server), status);
    bool failed = hm_logs_disk_failed(server->logs);
    server->retry_at = failed ? embed_now(server) + DISK_RETRY_MS : HM_NEVER;
    for (size_t i = 0; i < server->participant_count && failed != failed_before; i++) {
        server->participants[i]->changed = true;
    }
    (void)embed_pump(server);
}

static void run_timers(struct hivemind_server *server)
{
    hm_ms now = embed_now(server);
    hm_logs_set_wall(server->logs, now, embed_wall_ms(server));
    hm_logs_tick(server->logs, now);
    if (now >= server->retry_at) {
        server->retry_at = HM_NEVER;
        if (hm_logs_disk_failed(server->logs)) {
            server->retry_at = now + DISK_RETRY_MS;
            hm_logs_disk_retry(server->logs);
        }
    }
}

/* ---- the step ---- */

enum hm_status hivemind_step(struct hivemind_server *server)
{
    if (server->stepping) {
        return embed_fail(server, HM_BUSY, "hivemind_step cannot be called from within a step");
    }
    if (!server->started) {
        return embed_fail(server, HM_NOT_STARTED, "the server is not started");
    }
    server->stepping = true;
    for (size_t i = 0; i < server->participant_count; i++) {
        embed_compact_log(server->participants[i]);
    }
    bool more = true;
    for (int i = 0; i < ROUNDS_MAX && more; i++) {
        server->woken = false;
        more = run_loop(server);
        more |= embed_receive(server);
        run_timers(server);
        more |= embed_pump(server);
        more |= server->woken;
    }
    server->woken = more;
    server->stepping = false;
    arm_timer(server);
    return HM_OK;
}
