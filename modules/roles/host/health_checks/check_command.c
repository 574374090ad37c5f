#include "modules/roles/host/health_checks/check_command.h"

#include "core/base/child_process.h"
#include "core/base/pidfd.h"
#include "core/service/check_failure.h"
#include "modules/roles/host/health_checks/check_run.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define LINE_BYTES  100u
#define PIECE_BYTES 4096u

/* P_PIDFD of waitid(2), which glibc declares only since version 2.36. */
#define ID_IS_PIDFD ((idtype_t)3)

struct hm_command_run {
    const struct hm_module_io *io;
    pid_t pid;   /* PID of the command; 0: hivemind-checks runs the command */
    int process; /* pidfd, or connection to hivemind-checks: readable when the command has ended */
    int output;  /* read end of the pipe for stdout and stderr; -1: hivemind-checks has it */
    struct hm_module_watch *process_watch;
    struct hm_module_watch *output_watch; /* NULL: the command has closed its output */
    char line[LINE_BYTES + 1];            /* first line of the output */
    size_t line_size;
    bool line_ended;
    hm_probe_done *done;
    void *user;
};

static void stop_reading(struct hm_command_run *run)
{
    if (run->output_watch) {
        run->io->unwatch(run->output_watch);
        run->output_watch = NULL;
    }
}

/* Returns the descriptor `process`, which the caller closes. */
static int free_run(struct hm_command_run *run)
{
    int process = run->process;
    stop_reading(run);
    if (run->process_watch) {
        run->io->unwatch(run->process_watch);
    }
    hm_close(run->output);
    hm_free(run);
    return process;
}

int hm_command_cancel(struct hm_command_run *run)
{
    if (run->pid) {
        kill(-run->pid, SIGKILL);
    } else {
        shutdown(run->process, SHUT_WR);
    }
    return free_run(run);
}

bool hm_command_has_ended(int cancelled, int wait_ms)
{
    struct pollfd wait = {.fd = cancelled, .events = POLLIN};
    siginfo_t end;
    if (poll(&wait, 1, wait_ms) <= 0) {
        return false;
    }
    /* Fails harmlessly if `cancelled` is a connection, not a pidfd. */
    (void)waitid(ID_IS_PIDFD, (id_t)cancelled, &end, WEXITED);
    close(cancelled);
    return true;
}

/* Keeps the first line of the output, without control characters, which would reach logs and
 * terminals. */
static void save_first_output_line(struct hm_command_run *run, const char *bytes, size_t size)
{
    for (size_t i = 0; i < size && !run->line_ended; i++) {
        unsigned char byte = (unsigned char)bytes[i];
        if (byte == '\n' && run->line_size > 0) {
            run->line_ended = true;
        } else if (byte >= ' ' && byte < 0x7f && byte != '"' && run->line_size < LINE_BYTES) {
            run->line[run->line_size++] = (char)byte;
        }
    }
}

/* Reads one piece, so that a command that never stops writing does not block the node. False: there
 * is nothing more now. */
static bool read_output(struct hm_command_run *run)
{
    char piece[PIECE_BYTES];
    ssize_t size = read(run->output, piece, sizeof piece);
    if (size > 0) {
        save_first_output_line(run, piece, (size_t)size);
    } else if (size == 0) {
        stop_reading(run);
    }
    return size > 0;
}

static void on_output(void *user, int)
{
    (void)read_output(user);
}

/* Receives the result from hivemind-checks, or reports a failure if that unit has stopped. */
static int receive_end(struct hm_command_run *run)
{
    struct hm_check_end end = {.status = -1, .output_text = "hivemind-checks.service has stopped"};
    (void)recv(run->process, &end, sizeof end, MSG_DONTWAIT);
    save_first_output_line(run, end.output_text, strnlen(end.output_text, sizeof end.output_text));
    return end.status;
}

static void on_ended(void *user, int)
{
    struct hm_command_run *run = user;
    hm_probe_done *done = run->done;
    void *whose = run->user;
    char why[LINE_BYTES + 32];
    int status = 0;
    if (!run->pid) {
        status = receive_end(run);
    } else if (waitpid(run->pid, &status, WNOHANG) == 0) {
        return;
    } else {
        (void)read_output(run);
    }
    if (run->line_size > 0) {
        snprintf(why, sizeof why, "%s", run->line);
    } else if (WIFEXITED(status)) {
        snprintf(why, sizeof why, "exit status %d", WEXITSTATUS(status));
    } else {
        snprintf(why, sizeof why, "terminated by signal %d", WTERMSIG(status));
    }
    close(free_run(run));
    uint8_t failure = hm_check_failure_of_exit_code(WIFEXITED(status) ? WEXITSTATUS(status) : -1);
    done(whose, status == 0 ? HM_HEALTH_PASSING : failure, why);
}

/* Sends the command to the hivemind-checks unit. Returns the connection, or -1 if the command
 * must run locally: the unit requires systemd, and cannot see the node's files. */
static int send_to_unit(const char *command, const struct hm_addr *addr,
                        const struct hm_name *service)
{
    const char *path = getenv(HM_CHECK_RUN_VARIABLE);
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    struct hm_check_run requested = {.service = *service, .addr = *addr};
    if (!path || strstr(command, "/var/lib/hivemind")) {
        return -1;
    }
    snprintf(name.sun_path, sizeof name.sun_path, "%s", path);
    snprintf(requested.command, sizeof requested.command, "%s", command);
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 && (connect(fd, (struct sockaddr *)&name, sizeof name) != 0 ||
                    send(fd, &requested, sizeof requested, MSG_NOSIGNAL) != sizeof requested)) {
        close(fd);
        return -1;
    }
    return fd;
}

/* Starts the command as a child process and fills in `run`. Returns 0 or an errno value. */
static int start_child_process(struct hm_command_run *run, const char *command,
                               const struct hm_addr *addr, const struct hm_name *service)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return errno;
    }
    int error = hm_child_process_start_check(command, service, addr, ends[1], &run->pid);
    close(ends[1]);
    if (error != 0) {
        close(ends[0]);
        return error;
    }
    run->process = hm_pidfd_open(run->pid);
    if (run->process < 0) {
        error = errno;
        kill(-run->pid, SIGKILL); /* without a pidfd, the command's exit would go unnoticed */
        waitpid(run->pid, NULL, 0);
        close(ends[0]);
        return error;
    }
    (void)fcntl(ends[0], F_SETFL, O_NONBLOCK); /* only the read end is non-blocking */
    run->output = ends[0];
    run->output_watch =
        run->io->watch(run->io->context, run->output, HM_WATCH_READ, on_output, run);
    return 0;
}

struct hm_command_run *hm_command_start(const struct hm_module_io *io, const struct hm_addr *addr,
                                        const struct hm_name *service, const char *command,
                                        hm_probe_done *done, void *user, const char **why)
{
    struct hm_command_run *run = hm_alloc(1, sizeof *run);
    *run = (struct hm_command_run){.io = io,
                                   .process = send_to_unit(command, addr, service),
                                   .output = -1,
                                   .done = done,
                                   .user = user};
    int error = run->process >= 0 ? 0 : start_child_process(run, command, addr, service);
    if (error != 0) {
        *why = strerror(error);
        hm_free(run);
        return NULL;
    }
    run->process_watch = io->watch(io->context, run->process, HM_WATCH_READ, on_ended, run);
    if (!run->process_watch || (run->pid && !run->output_watch)) {
        *why = "cannot monitor the command's process";
        (void)hm_command_has_ended(hm_command_cancel(run), -1);
        return NULL;
    }
    return run;
}
