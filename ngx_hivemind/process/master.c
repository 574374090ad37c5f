/* Code that runs in nginx's master: starts the node's process, and isolates its secrets from the
 * other processes.
 *
 * nginx's helper processes run module code as the worker user, so any process of that user could
 * read their memory or kill them. The master therefore spawns the node directly, like a worker:
 * nginx respawns it, tells it to stop, and waits for it to exit.
 *
 * Modules have no hook in the master's loop, and on the first start init_module runs before nginx
 * daemonizes. However, a node is needed exactly when workers are forked: after a start, a reload or
 * a rolled-back upgrade. On such a fork, the master sends itself SIGCONT, which nginx does not use.
 * The signal is delivered when the master next waits for signals. */
#include "ngx_hivemind/process/master.h"

#include "ngx_hivemind/process/listening_sockets.h"
#include "ngx_hivemind/process/node_process.h"
#include "ngx_hivemind/process/shared_memory.h"
#include "ngx_hivemind/process/watchdog.h"

#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>

static struct ngx_hivemind_conf *current; /* configuration of the running cycle; NULL: no node */
/* The process title; allocated, since nginx may unload the module before the node ends. */
static char *title;
static bool due;      /* workers were forked since the last check */
static bool starting; /* the next fork is for a node */

static void run_node(ngx_cycle_t *cycle, void *data)
{
    ngx_hivemind_run(current);
}

/* Returns true while the master forks a child with a channel. Returns false for the fork that
 * daemonizes, and for the new binary in an upgrade, which inherits all listening sockets. */
static bool is_for_child(void)
{
    return current && ngx_process == NGX_PROCESS_MASTER &&
           ngx_processes[ngx_process_slot].channel[0] > 0;
}

/* Returns true if the child being forked is a new or respawned node. */
static bool is_for_node(void)
{
    const ngx_process_t *process = &ngx_processes[ngx_process_slot];
    return starting || (ngx_process_slot < ngx_last_process && process->pid != -1 &&
                        process->exited && process->proc == run_node);
}

/* Installs a seccomp filter that ignores prctl(PR_SET_DUMPABLE, 1). nginx makes that call in
 * each new worker, which would expose the certificate keys to other processes of the worker user
 * until init_process runs; an attacker could kill a worker to reopen that window. The filter
 * cannot be installed without CAP_SYS_ADMIN, for example in containers. */
static void prevent_dumpable_workers(void)
{
    enum { LOAD = BPF_LD | BPF_W | BPF_ABS, IF = BPF_JMP | BPF_JEQ | BPF_K };
    struct sock_filter steps[] = {
        {LOAD, 0, 0, offsetof(struct seccomp_data, nr)},      {IF, 0, 5, SYS_prctl},
        {LOAD, 0, 0, offsetof(struct seccomp_data, args[0])}, {IF, 0, 3, PR_SET_DUMPABLE},
        {LOAD, 0, 0, offsetof(struct seccomp_data, args[1])}, {IF, 0, 1, 1},
        {BPF_RET, 0, 0, SECCOMP_RET_ERRNO /* 0: done */},     {BPF_RET, 0, 0, SECCOMP_RET_ALLOW}};
    struct sock_fprog filter = {HM_COUNT(steps), steps};
    (void)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_SPEC_ALLOW, &filter);
}

static void prepare_fork(void)
{
    if (is_for_child() && is_for_node()) {
        ngx_hivemind_watchdog_reset();
    }
}

/* Runs after fork. Drops the node's secrets in every other child while it is still root, so that
 * they are never exposed under the worker user. */
static void in_child(void)
{
    if (is_for_child() && !is_for_node()) {
        hm_key_wipe(&current->key);
        hm_token_wipe(&current->token);
        close(ngx_hivemind_table.fd);
        close(ngx_hivemind_certificates.fd);
        ngx_hivemind_table.fd = ngx_hivemind_certificates.fd = -1;
        ngx_hivemind_keep_sockets(current, false);
        ngx_hivemind_watchdog_detach();
        prevent_dumpable_workers();
    }
}

static void in_master(void)
{
    const int on = 1;
    if (is_for_child() && is_for_node()) {
        /* Workers can also write to the node's channel, so have the kernel identify the sender. */
        (void)setsockopt(ngx_processes[ngx_process_slot].channel[1], SOL_SOCKET, SO_PASSCRED, &on,
                         sizeof on);
    } else if (is_for_child()) {
        due = true;
        (void)raise(SIGCONT);
    }
}

static ngx_process_t *find_node(void)
{
    for (ngx_int_t i = 0; i < ngx_last_process; i++) {
        ngx_process_t *process = &ngx_processes[i];
        if (process->pid != -1 && process->proc == run_node && process->data == current &&
            !process->exiting) {
            return process;
        }
    }
    return NULL;
}

static void start_node(ngx_cycle_t *cycle)
{
    ngx_hivemind_watchdog_start(run_node, cycle->log);
    starting = true;
    ngx_pid_t pid = ngx_spawn_process(cycle, run_node, current, title, NGX_PROCESS_RESPAWN);
    starting = false;
    due = pid == NGX_INVALID_PID;
    /* Announce the channel, as nginx does for its own children. Otherwise a process that is
     * later told to close it would close an unrelated descriptor. */
    ngx_channel_t opened = {.command = NGX_CMD_OPEN_CHANNEL,
                            .pid = pid,
                            .slot = ngx_process_slot,
                            .fd = ngx_processes[ngx_process_slot].channel[0]};
    for (ngx_int_t i = 0; !due && i < ngx_last_process; i++) {
        if (i != ngx_process_slot && ngx_processes[i].pid != -1 &&
            ngx_processes[i].channel[0] != -1) {
            ngx_write_channel(ngx_processes[i].channel[0], &opened, sizeof opened, cycle->log);
        }
    }
}

/* Passes the log files to the node, whose user cannot reopen them. */
static void pass_logs(const ngx_process_t *node, ngx_log_t *log)
{
    ngx_channel_t file = {.command = NGX_HIVEMIND_LOG};
    for (ngx_log_t *one = log; one; one = one->next, file.slot++) {
        if (one->file && one->file->fd != NGX_INVALID_FILE) {
            file.fd = one->file->fd;
            ngx_write_channel(node->channel[0], &file, sizeof file, log);
        }
    }
}

/* The SIGCONT handler. The signal is unblocked only while the master waits for signals, so the
 * handler need not be async-signal-safe. */
static void on_wake(int signal)
{
    ngx_cycle_t *cycle = (ngx_cycle_t *)ngx_cycle;
    if (current && ngx_process == NGX_PROCESS_MASTER && !ngx_quit && !ngx_terminate) {
        const ngx_process_t *node = find_node();
        ngx_time_update();
        if (node) {
            pass_logs(node, cycle->log);
        } else if (due) {
            start_node(cycle);
        }
    }
}

void ngx_hivemind_begin(struct ngx_hivemind_conf *conf)
{
    struct sigaction wake = {.sa_handler = on_wake};
    sigset_t blocked;
    sigfillset(&wake.sa_mask);
    sigemptyset(&blocked);
    sigaddset(&blocked, SIGCONT);
    sigaddset(&blocked, NGX_HIVEMIND_WATCHDOG_SIGNAL);
    if ((title == NULL && ((title = strdup("hivemind node")) == NULL ||
                           pthread_atfork(prepare_fork, in_master, in_child) != 0)) ||
        sigprocmask(SIG_BLOCK, &blocked, NULL) != 0 || sigaction(SIGCONT, &wake, NULL) != 0) {
        ngx_log_error(NGX_LOG_EMERG, conf->cycle->log, ngx_errno,
                      "hivemind: cannot start the node");
        return;
    }
    current = conf;
}

void ngx_hivemind_end(struct ngx_hivemind_conf *conf)
{
    if (conf != current || ngx_process != NGX_PROCESS_MASTER) {
        return;
    }
    ngx_channel_t leave = {.command = NGX_HIVEMIND_LEAVE, .fd = -1};
    ngx_process_t *node = find_node();
    if (node) {
        node->respawn = 0; /* the module's code may be unloaded by the time the node exits */
        ngx_write_channel(node->channel[0], &leave, sizeof leave, conf->cycle->log);
    }
    (void)signal(SIGCONT, SIG_DFL);
    ngx_hivemind_watchdog_stop();
    hm_table_close(&ngx_hivemind_table);
    hm_table_close(&ngx_hivemind_certificates);
    if (ngx_hivemind_counts) {
        munmap(ngx_hivemind_counts, sizeof *ngx_hivemind_counts);
        ngx_hivemind_counts = NULL;
    }
    current = NULL;
}
