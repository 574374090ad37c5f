/* A health check that runs a command, and passes if the command exits with status 0. */
#pragma once

#include "modules/roles/host/health_checks/check_probe.h"

struct hm_command_run;

/* Starts a check like hm_probe_start, with a command for /bin/sh. The `why` that `done` gets is the
 * first line of the command's output, or its exit status. Where systemd keeps the node in a
 * sandbox, the unit hivemind-checks runs the command outside of it. */
struct hm_command_run *hm_command_start(const struct hm_module_io *io, const struct hm_addr *addr,
                                        const struct hm_name *service, const char *command,
                                        hm_probe_done *done, void *user, const char **why);
/* Kills the command and all its descendants. Returns a descriptor for hm_command_has_ended,
 * because a process that is stuck in the kernel does not exit immediately. */
int hm_command_cancel(struct hm_command_run *run);
/* Waits up to `wait_ms` (-1: forever) for a cancelled command to exit. If it has exited, closes
 * the descriptor and returns true. */
bool hm_command_has_ended(int cancelled, int wait_ms);
