/* Process settings of a node: memory protection, user, and limits. */
#pragma once

#include "core/base/bytes.h"
#include "core/base/status.h"

#include <sys/types.h>

/* Makes this process non-dumpable, to protect the cluster key: no core dumps, and no access
 * through /proc or ptrace for other processes of the same user, such as nginx workers. */
void hm_process_hide_memory(void);
/* If this is process 1, as in a container, forks and returns in the child. Process 1 then acts
 * as init: it reaps orphans, forwards signals, and exits with the child's status. */
void hm_process_fork_if_init(void);
/* Looks up a user. Returns HM_NOT_FOUND, with a message in `error`, if the user does not exist. */
HM_MUST_USE enum hm_status hm_process_find_user(const char *name, uid_t *uid, gid_t *gid,
                                                struct hm_buf *error);
/* Permanently drops root privileges to this user and the user's groups, retaining
 * CAP_NET_BIND_SERVICE. Call this before starting any thread. Returns HM_DENIED, with a message
 * in `error`, on failure; the process must then exit. */
HM_MUST_USE enum hm_status hm_process_drop_privileges(const char *name, uid_t uid, gid_t gid,
                                                      struct hm_buf *error);
/* Raises the limit of open files as far as the system allows, but at most to 65,536. */
void hm_process_allow_descriptors(void);
