/* Reports the state of this process to the service manager (sd_notify(3)), without libsystemd. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

/* Sends a state such as "READY=1" or "STATUS=text" to $NOTIFY_SOCKET. Returns false if the
 * variable is unset or sending fails, which callers may ignore. */
bool hm_systemd_notify(const char *state);
/* hm_systemd_notify_with_fds also passes up to HM_NOTIFY_FDS_MAX descriptors, for "FDSTORE=1" and
 * "BARRIER=1". */
#define HM_NOTIFY_FDS_MAX 128
bool hm_systemd_notify_with_fds(const char *state, const int *fds, size_t count);
