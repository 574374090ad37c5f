/* Starts background threads. */
#pragma once

#include <pthread.h>
#include <signal.h>

/* Starts a thread with all signals blocked, because the main thread handles them. A NULL `name`
 * inherits the caller's thread name. Returns 0 or an errno value. */
static inline int hm_thread_start(pthread_t *thread, const char *name, void *(*run)(void *),
                                  void *context)
{
    sigset_t all;
    sigset_t before;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    int code = pthread_create(thread, NULL, run, context);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (code == 0 && name) {
        (void)pthread_setname_np(*thread, name);
    }
    return code;
}
