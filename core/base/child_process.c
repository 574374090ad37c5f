#include "core/base/child_process.h"
#include "core/base/ids.h"

#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <unistd.h>

int hm_child_process_start(const char *path, const char *const arguments[],
                           char *const environment[], int input, int output, pid_t *pid)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none, usual;
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    if (input >= 0) {
        posix_spawn_file_actions_adddup2(&files, input, STDIN_FILENO);
    }
    if (output >= 0) {
        posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
        posix_spawn_file_actions_adddup2(&files, output, STDERR_FILENO);
    }
    /* The child must not inherit the signal mask of a node's thread, which blocks all signals. */
    sigemptyset(&none);
    sigemptyset(&usual);
    /* A node ignores SIGPIPE and SIGXFSZ; the child gets their default actions. */
    sigaddset(&usual, SIGPIPE);
    sigaddset(&usual, SIGXFSZ);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setsigdefault(&attributes, &usual);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF |
                                              POSIX_SPAWN_SETPGROUP);
    int error = posix_spawn(pid, path, &files, &attributes, (char *const *)arguments, environment);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&files);
    return error;
}

int hm_child_process_start_check(const char *command, const struct hm_name *service,
                                 const struct hm_addr *addr, int output, pid_t *pid)
{
    char path[] = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
    char name[HM_NAME_MAX + 32];
    char address[HM_ADDR_TEXT_BYTES + 32];
    char port[32];
    const char *const arguments[] = {"/bin/sh", "-c", command, NULL};
    char *environment[] = {path, name, address, port, NULL};
    snprintf(name, sizeof name, "HIVEMIND_SERVICE=%s", service->text);
    snprintf(address, sizeof address, "HIVEMIND_ADDRESS=%s", HM_IP_TEXT(addr));
    snprintf(port, sizeof port, "HIVEMIND_PORT=%u", addr->port);
    return hm_child_process_start(arguments[0], arguments, environment, -1, output, pid);
}
