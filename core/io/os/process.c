#include "core/io/os/process.h"

#include <errno.h>
#include <grp.h>
#include <linux/capability.h>
#include <pwd.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* Nodes keep many streams to a control node or a consumer. The usual soft limit of 1,024 files
 * exists for programs that use select(). */
#define DESCRIPTORS 65536u

void hm_process_hide_memory(void)
{
    (void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
}

void hm_process_fork_if_init(void)
{
    sigset_t all;
    sigset_t before;
    if (getpid() != 1) {
        return;
    }
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &before);
    pid_t child = fork();
    while (child > 0) {
        siginfo_t signal;
        int status;
        int number = sigwaitinfo(&all, &signal);
        /* A terminal already delivers signals such as SIGINT to the child. */
        if (number > 0 && number != SIGCHLD && (signal.si_code != SI_KERNEL || number == SIGHUP)) {
            (void)kill(child, number);
        }
        for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) > 0;) {
            if (ended == child) {
                _exit(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
            }
        }
    }
    sigprocmask(SIG_SETMASK, &before, NULL);
}

void hm_process_allow_descriptors(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < DESCRIPTORS) {
        limit.rlim_cur = hm_min(limit.rlim_max, DESCRIPTORS);
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
}

enum hm_status hm_process_find_user(const char *name, uid_t *uid, gid_t *gid, struct hm_buf *error)
{
    const struct passwd *user = getpwnam(name);
    if (user == NULL) {
        hm_buf_printf(error, "user %s does not exist; create the user, or specify a different user",
                      name);
        return HM_NOT_FOUND;
    }
    *uid = user->pw_uid;
    *gid = user->pw_gid;
    return HM_OK;
}

enum hm_status hm_process_drop_privileges(const char *name, uid_t uid, gid_t gid,
                                          struct hm_buf *error)
{
    struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct capability_sets[_LINUX_CAPABILITY_U32S_3] = {{0}};
    capability_sets[0].effective = capability_sets[0].permitted = 1u << CAP_NET_BIND_SERVICE;
    /* A container may lack this capability: then it is dropped, and is not needed there. */
    bool done = prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0) == 0 && initgroups(name, gid) == 0 &&
                setresgid(gid, gid, gid) == 0 && setresuid(uid, uid, uid) == 0;
    int why = errno;
    if (done && syscall(SYS_capset, &head, capability_sets) != 0) {
        memset(capability_sets, 0, sizeof capability_sets);
        done = syscall(SYS_capset, &head, capability_sets) == 0;
        why = errno;
    }
    if (!done) {
        hm_buf_printf(error, "cannot switch to user %s: %s", name, strerror(why));
        return HM_DENIED;
    }
    hm_process_hide_memory(); /* changing the user has reset this protection */
    return HM_OK;
}
