/* Starts child processes with posix_spawn, because fork is unsafe in a multithreaded process. */
#pragma once

#include <hivemind/types.h>

#include <sys/types.h>

/* Starts a program with default signal handling and in a new process group, so that its children
 * can be killed with it. `input` becomes stdin, or /dev/null if it is -1. `output` becomes
 * stdout and stderr, which are inherited if it is -1. Returns 0 or an errno value. */
int hm_child_process_start(const char *path, const char *const arguments[],
                           char *const environment[], int input, int output, pid_t *pid);
/* Starts a health check's shell command for the service at `addr`. The environment contains only
 * PATH, HIVEMIND_SERVICE, HIVEMIND_ADDRESS and HIVEMIND_PORT. */
int hm_child_process_start_check(const char *command, const struct hm_name *service,
                                 const struct hm_addr *addr, int output, pid_t *pid);
