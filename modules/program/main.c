/* The program `hivemind`: the table of its commands, and main(). */
#include "core/base/release.h"
#include "core/io/os/crash_report.h"
#include "core/io/os/process.h"
#include "core/plugin_host/command_line/cli.h"
#include "modules/commands/authorization/commands.h"
#include "modules/commands/events/commands.h"
#include "modules/commands/logs/commands.h"
#include "modules/commands/node/commands.h"
#include "modules/commands/services/commands.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Modules add more commands (module_commands.c). */
static const struct hm_command *const commands[] = {
    &hm_command_token,
    &hm_command_allow,
    &hm_command_revoke,
    &hm_command_run,
    &hm_command_reload,
    &hm_command_check_config,
    &hm_command_status,
    &hm_command_members,
    &hm_command_nodes,
    &hm_command_services,
    &hm_command_events,
    &hm_command_emit,
    &hm_command_announce,
    &hm_command_withdraw,
    &hm_command_register,
    &hm_command_deregister,
    &hm_command_drain,
    &hm_command_undrain,
    &hm_command_log,
    &hm_command_metrics,
    &hm_command_version,
    &hm_command_schema,
    &hm_command_protocol,
    &hm_command_complete,
    NULL,
};

#define NAMES(...) ((const char *const[]){__VA_ARGS__, NULL})

/* The everyday commands come first. The sections name only the commands of the core and of the
 * modules that are always built, so a plugin needs no way to choose a section. */
static const struct hm_help_section sections[] = {
    {"Set up a cluster", NAMES("init", "join", "token")},
    {"Publish services", NAMES("announce", "withdraw", "reload", "site", "password", "https", "dns",
                               "split", "pause", "resume", "drain", "undrain")},
    {"Inspect", NAMES("status", "doctor", "services", "members", "traffic", "events", "metrics")},
    {"Maintain", NAMES("role", "upgrade", "backup", "restore", "control", "leave", "forget")},
    {"Control access", NAMES("allow", "revoke", "keygen", "rotate-keys")},
    {"Configure and develop",
     NAMES("run", "check-config", "dev", "emit", "log", "schema", "protocol", "version")},
    {"Optional modules, and plugins in $HIVEMIND_MODULES", NULL},
    {0},
};

static const struct hm_command outermost = {
    .doc = "Self-hosted service discovery for nginx and DNS.\v\n"
           "To read the manual, run `hivemind help topics` or `hivemind help WORD`.\n"
           "Exit codes: 0 ok, 1 failure, 2 usage, 3 not found, 4 unreachable, 5 degraded.",
    .sections = sections,
    .verbs = commands,
    .module_commands = hm_module_commands,
};

/* Opens /dev/null in place of closed standard streams. Otherwise the next file that is opened, such
 * as the node's socket, would get the number of standard input or output. The modes are such that
 * using the stream fails, and the command reports that. */
static void fill_closed_streams(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) < 0 && errno == EBADF) {
            (void)!open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY);
        }
    }
}

/* Flushes standard output. A failure to write it makes a successful command fail. */
static int close_output(int code)
{
    struct pollfd output = {.fd = STDOUT_FILENO};
    if (!ferror(stdout)) { /* keep the errno of an earlier write error */
        errno = 0;
    }
    if (fflush(stdout) == 0 && !ferror(stdout)) {
        return code;
    }
    bool is_left =
        poll(&output, 1, 0) > 0 && output.revents & POLLERR; /* the reader closed the pipe */
    if (code == EXIT_OK && !is_left) { /* a command that failed has printed its error already */
        hm_print_error("cannot write standard output%s%s", errno ? ": " : "",
                       errno ? strerror(errno) : "");
    }
    return code == EXIT_OK ? EXIT_FAILED : code;
}

int main(int argc, char **argv)
{
    char name[] = "hivemind";
    signal(SIGPIPE, SIG_IGN); /* finish system changes even if the reader exits */
    signal(SIGXFSZ, SIG_IGN); /* a write beyond `ulimit -f` fails as on a full disk */
    signal(SIGCHLD, SIG_DFL); /* an inherited SIG_IGN would hide the exit status of children */
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL); /* the mask is inherited, too */
    hm_process_hide_memory(); /* many commands read the cluster key, a token or a private key */
    fill_closed_streams();
    hm_crash_report_install();
    /* The node's user must be able to read what root creates. Secrets get explicit modes. */
    umask(022);
    argp_program_version = "hivemind " HM_VERSION;
    argp_err_exit_status = EXIT_USAGE;
    argv[0] = name;
    return close_output(hm_command_main(&outermost, argc, argv));
}
