/* Starts child processes with posix_spawn, because fork is unsafe in a multithreaded process. */
#pragma once

#include <hivemind/system.h>

/* Starts a health check's shell command for the service at `addr`. The environment contains only
 * PATH, HIVEMIND_SERVICE, HIVEMIND_ADDRESS and HIVEMIND_PORT. */
int hm_child_process_start_check(const char *command, const struct hm_name *service,
                                 const struct hm_addr *addr, int output, pid_t *pid);
