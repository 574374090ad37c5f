/* `hivemind run-checks`, for the unit hivemind-checks: runs the check commands of a sandboxed
 * node, whose own unit hides the processes and files that they need. The node only reports which
 * check is due. The commands come from the configuration, which only root can write, so an
 * attacker who compromises the node cannot choose a command, an argument or a variable. */
#include "core/base/child_process.h"
#include "core/base/pidfd.h"
#include "core/io/os/interface_addresses.h"
#include "core/plugin_host/command_line/cli.h"
#include "core/plugin_host/loading/settings_reader.h"
#include "modules/roles/host/health_checks/check_run.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define LISTENER 3 /* the socket that systemd passes, see sd_listen_fds(3) */

/* ---- authorization ---- */

/* Returns the requested command if it is a configured check of that service, or else NULL. */
static const char *find_command(const struct hm_settings *settings,
                                const struct hm_check_run *request)
{
    const struct hm_conf_node *service = hm_conf_first(settings->root, "services");
    for (; service; service = service->next) {
        const char *name = hm_conf_text(service, "name");
        if (!name || !hm_name_is(&request->service, name) ||
            hm_conf_integer(service, "port") != request->addr.port) {
            continue;
        }
        for (const struct hm_conf_node *check = hm_conf_first(service, "check"); check;
             check = check->next) {
            const char *command = hm_conf_text(check, "command");
            if (command && strncmp(command, request->command, sizeof request->command) == 0) {
                return command;
            }
        }
    }
    return NULL;
}

/* Returns true if the address is local or configured. The node must not choose any other
 * address, because a command may send a password there. */
static bool is_of_services(const struct hm_settings *settings, const struct hm_addr *addr)
{
    const struct hm_conf_node *own = hm_conf_first(settings->root, "addresses");
    while (own && !hm_addr_same_ip(&own->addr, addr)) {
        own = own->next;
    }
    return own || ((addr->family == 4 || addr->family == 6) && hm_route_is_own(addr));
}

/* ---- running one check in a child process ---- */

/* Collects the command's output until it exits or the node cancels the check. */
static void collect_output(pid_t pid, int output, int connection)
{
    enum { ENDED, OUTPUT, ABANDONED };
    struct hm_check_end end = {0};
    size_t size = 0;
    struct pollfd wait[] = {
        {hm_pidfd_open(pid), POLLIN, 0}, {output, POLLIN, 0}, {connection, POLLIN, 0}};
    while (poll(wait, 3, -1) > 0 && !wait[ABANDONED].revents) {
        /* Once the command has exited, all its output is in the pipe. */
        bool ended = wait[ENDED].revents;
        char piece[4096];
        ssize_t got = read(output, piece, sizeof piece);
        size_t copy_size = hm_min((size_t)(got > 0 ? got : 0), sizeof end.output_text - 1 - size);
        memcpy(end.output_text + size, piece, copy_size);
        size += copy_size;
        wait[OUTPUT].fd = got == 0 ? -1 : output;
        if (ended) {
            waitpid(pid, &end.status, 0);
            (void)send(connection, &end, sizeof end, MSG_NOSIGNAL);
            return;
        }
    }
    kill(-pid, SIGKILL);
    waitpid(pid, NULL, 0); /* keeps the connection open while the process hangs */
}

static void serve_command(const struct hm_settings *settings, int connection)
{
    struct hm_check_end refused = {.status = -1};
    struct hm_check_run request;
    int ends[2];
    signal(SIGCHLD, SIG_DFL);
    if (recv(connection, &request, sizeof request, 0) != sizeof request) {
        return;
    }
    const char *command = find_command(settings, &request);
    if (!command || !is_of_services(settings, &request.addr)) {
        snprintf(refused.output_text, sizeof refused.output_text, "%s",
                 "the check is not in the configuration file: reload the node");
        (void)send(connection, &refused, sizeof refused, MSG_NOSIGNAL);
        return;
    }
    pid_t pid;
    if (pipe2(ends, O_CLOEXEC) == 0 &&
        hm_child_process_start_check(command, &request.service, &request.addr, ends[1], &pid) ==
            0) {
        close(ends[1]);
        (void)fcntl(ends[0], F_SETFL, O_NONBLOCK); /* only the read end is non-blocking */
        collect_output(pid, ends[0], connection);
    }
}

/* ---- the unit ---- */

static int run_checks(struct hm_invocation *invocation)
{
    const char *file = hm_invocation_option(invocation, 'c');
    struct hm_loader loader = {0};
    struct hm_settings settings = {0};
    struct hm_buf error = {0};
    struct signalfd_siginfo signal_read;
    sigset_t reload;
    hm_loader_add_defaults(&loader);
    if (!getenv("LISTEN_FDS") || !hm_loader_load(&loader, "host", &error)) {
        hm_print_error("this command must be started by systemd, through the socket of the unit "
                       "hivemind-checks%s%s",
                       error.size ? "; " : "", hm_buf_text(&error));
        return EXIT_FAILED;
    }
    signal(SIGCHLD, SIG_IGN); /* children are reaped automatically */
    (void)fcntl(LISTENER, F_SETFD, FD_CLOEXEC);
    sigemptyset(&reload);
    sigaddset(&reload, SIGHUP);
    sigprocmask(SIG_BLOCK, &reload, NULL);
    struct pollfd wait[] = {{LISTENER, POLLIN, 0}, {signalfd(-1, &reload, SFD_CLOEXEC), POLLIN, 0}};
    hm_settings_peek(file, &loader, &settings);
    while (poll(wait, 2, -1) > 0) {
        if (wait[1].revents) {
            (void)!read(wait[1].fd, &signal_read, sizeof signal_read);
            hm_settings_fini(&settings);
            hm_settings_peek(file, &loader, &settings);
        }
        if (!wait[0].revents) {
            continue;
        }
        int connection = accept4(LISTENER, NULL, NULL, SOCK_CLOEXEC);
        if (connection < 0) {
            break; /* systemd starts the unit again when the next check is due */
        }
        if (fork() == 0) {
            sigprocmask(SIG_UNBLOCK, &reload, NULL);
            serve_command(&settings, connection);
            _exit(0);
        }
        close(connection);
    }
    return EXIT_FAILED;
}

static const struct argp_option options[] = {
    {"config", 'c', "FILE", 0, "Configuration file of the node"},
    {0},
};

static const struct hm_command run_checks_command = {
    .name = "run-checks",
    .words = "-c FILE",
    .help = "run a node's health check commands (used by the unit hivemind-checks)",
    .hidden = true,
    .is_local = true,
    .options = options,
    .run = run_checks,
};

static const struct hm_command *const commands[] = {&run_checks_command, NULL};

const struct hm_commands hm_host_commands = {.abi = HM_ABI, .internal = commands};
