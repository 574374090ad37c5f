/* Each node process has a counter in shared memory. The master increments the counter at every
 * check, and the node clears it. The master counts checks instead of reading a clock: a pause of
 * the whole machine then counts as one check, even if the clock jumps. */
#include "ngx_hivemind/process/watchdog.h"

#include <signal.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <time.h>

#define CHECK_INTERVAL_S  5
#define TIMEOUT_S         60
#define START_EXTENSION_S 3600
#define COUNTERS_BYTES    (NGX_MAX_PROCESSES * sizeof(atomic_int))

/* Global, since signal handlers get no pointer. */
static struct {
    atomic_int *missed_checks; /* indexed like ngx_processes; NULL: the watchdog is not running */
    ngx_spawn_proc_pt node_main;
    timer_t check_timer;
    uv_prepare_t iteration;
    uv_timer_t wakeup;
} watchdog;

static void set_missed_checks(ngx_int_t slot, int count)
{
    if (watchdog.missed_checks) {
        atomic_store_explicit(&watchdog.missed_checks[slot], count, memory_order_relaxed);
    }
}

/* ---- the master ---- */

static void kill_hung_node(ngx_pid_t pid)
{
    ngx_time_update();
    ngx_log_error(NGX_LOG_ALERT, ngx_cycle->log, 0,
                  "hivemind: node process %P has made no progress for %d s, killing it", pid,
                  TIMEOUT_S);
    if (kill(pid, SIGKILL) != 0) {
        ngx_log_error(NGX_LOG_ALERT, ngx_cycle->log, ngx_errno,
                      "hivemind: cannot kill node process %P; restart nginx, and give it the "
                      "capability CAP_KILL",
                      pid);
    }
}

/* The signal is unblocked only while the master waits for signals, so the handler need not be
 * async-signal-safe. */
static void check_nodes(int signal, siginfo_t *origin, void *context)
{
    if (origin->si_code != SI_TIMER || ngx_process != NGX_PROCESS_MASTER) {
        return;
    }
    for (ngx_int_t slot = 0; slot < ngx_last_process; slot++) {
        const ngx_process_t *process = &ngx_processes[slot];
        if (process->pid == -1 || process->exited || process->proc != watchdog.node_main) {
            continue;
        }
        if (atomic_fetch_add(&watchdog.missed_checks[slot], 1) >= TIMEOUT_S / CHECK_INTERVAL_S) {
            set_missed_checks(slot, 0);
            kill_hung_node(process->pid);
        }
    }
}

/* Modules have no hook in the master's loop, so a timer signal runs the checks. */
static ngx_int_t start_check_timer(void)
{
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL,
                             .sigev_signo = NGX_HIVEMIND_WATCHDOG_SIGNAL};
    struct sigaction action = {.sa_sigaction = check_nodes, .sa_flags = SA_SIGINFO};
    const struct itimerspec period = {.it_value.tv_sec = CHECK_INTERVAL_S,
                                      .it_interval.tv_sec = CHECK_INTERVAL_S};
    if (timer_create(CLOCK_MONOTONIC, &event, &watchdog.check_timer) != 0) {
        return NGX_ERROR;
    }
    sigfillset(&action.sa_mask);
    (void)sigaction(NGX_HIVEMIND_WATCHDOG_SIGNAL, &action, NULL);
    (void)timer_settime(watchdog.check_timer, 0, &period, NULL);
    return NGX_OK;
}

void ngx_hivemind_watchdog_start(ngx_spawn_proc_pt node_main, ngx_log_t *log)
{
    if (watchdog.missed_checks) {
        return;
    }
    void *memory =
        mmap(NULL, COUNTERS_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    watchdog.missed_checks = memory == MAP_FAILED ? NULL : memory;
    watchdog.node_main = node_main;
    if (!watchdog.missed_checks || start_check_timer() != NGX_OK) {
        ngx_log_error(NGX_LOG_ERR, log, ngx_errno,
                      "hivemind: cannot start the watchdog, so a hung node process is not "
                      "replaced; reload nginx to try again");
        ngx_hivemind_watchdog_detach();
    }
}

void ngx_hivemind_watchdog_stop(void)
{
    if (watchdog.missed_checks) {
        (void)timer_delete(watchdog.check_timer);
        ngx_hivemind_watchdog_detach();
    }
}

void ngx_hivemind_watchdog_reset(void)
{
    set_missed_checks(ngx_process_slot, 0);
}

/* ---- the children ---- */

void ngx_hivemind_watchdog_detach(void)
{
    if (watchdog.missed_checks) {
        (void)signal(NGX_HIVEMIND_WATCHDOG_SIGNAL, SIG_DFL);
        (void)munmap(watchdog.missed_checks, COUNTERS_BYTES);
        watchdog.missed_checks = NULL;
    }
}

static void report_progress(uv_prepare_t *iteration)
{
    ngx_hivemind_watchdog_reset();
}

static void on_wakeup(uv_timer_t *timer)
{
    /* The timer only makes an idle loop iterate. */
}

void ngx_hivemind_watchdog_attach(uv_loop_t *loop)
{
    uv_prepare_init(loop, &watchdog.iteration);
    uv_prepare_start(&watchdog.iteration, report_progress);
    uv_timer_init(loop, &watchdog.wakeup);
    uv_timer_start(&watchdog.wakeup, on_wakeup, 0, CHECK_INTERVAL_S * 1000);
}

void ngx_hivemind_watchdog_extend(void)
{
    set_missed_checks(ngx_process_slot, -START_EXTENSION_S / CHECK_INTERVAL_S);
}
