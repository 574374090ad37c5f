/* Operating system helpers for plugins: clocks, threads, child processes and socket addresses.
 * Compile with -D_GNU_SOURCE to use this header. */
#ifndef HIVEMIND_SYSTEM_H
#define HIVEMIND_SYSTEM_H

#include <hivemind/types.h>

#include <pthread.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/types.h>
#include <time.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- clocks ----
 *
 * Hooks use hm_module_now instead of hm_now_ms, so that they also work in simulated time. */

/* Returns the time of any POSIX clock, in milliseconds. */
static inline hm_ms hm_clock_ms(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return (hm_ms)now.tv_sec * 1000 + (hm_ms)now.tv_nsec / 1000000;
}

/* Returns the monotonic time, for deadlines. */
static inline hm_ms hm_now_ms(void)
{
    return hm_clock_ms(CLOCK_MONOTONIC);
}

/* Returns the Unix time. */
static inline hm_ms hm_wall_ms(void)
{
    return hm_clock_ms(CLOCK_REALTIME);
}

/* Returns the CPU time of the calling thread, in microseconds. */
static inline uint64_t hm_thread_cpu_us(void)
{
    struct timespec used;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return (uint64_t)used.tv_sec * 1000000 + (uint64_t)used.tv_nsec / 1000;
}

/* Returns a value that changes with every boot, or 0 if /proc cannot be read. Data directories and
 * saved routing tables contain values that derive from the result. */
uint64_t hm_boot_id(void);

/* ---- threads and processes ---- */

/* Starts a thread with signals blocked, because the main thread handles them. The signals of the
 * thread's own faults are not blocked, so that a crash is logged. A NULL `name` inherits the
 * caller's thread name. Returns 0 or an errno value. */
static inline int hm_thread_start(pthread_t *thread, const char *name, void *(*run)(void *),
                                  void *context)
{
    sigset_t blocked;
    sigset_t before;
    (void)sigfillset(&blocked);
    (void)sigdelset(&blocked, SIGBUS);
    (void)sigdelset(&blocked, SIGFPE);
    (void)sigdelset(&blocked, SIGILL);
    (void)sigdelset(&blocked, SIGSEGV);
    (void)sigdelset(&blocked, SIGTRAP);
    (void)pthread_sigmask(SIG_SETMASK, &blocked, &before);
    int code = pthread_create(thread, NULL, run, context);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (code == 0 && name) {
        (void)pthread_setname_np(*thread, name);
    }
    return code;
}

static inline void hm_unlock_variable(pthread_mutex_t **mutex)
{
    pthread_mutex_unlock(*mutex);
}

/* Locks a mutex, and unlocks it on any exit from the enclosing block. */
#define HM_SCOPED_LOCK(mutex)                                                      \
    pthread_mutex_t *held_ __attribute__((cleanup(hm_unlock_variable))) = (mutex); \
    pthread_mutex_lock(held_)

/* Starts a program with default signal handling and in a new process group, so that its children
 * can be killed with it. `input` becomes stdin, or /dev/null if it is -1. `output` becomes
 * stdout and stderr, which are inherited if it is -1. Returns 0 or an errno value. */
int hm_child_process_start(const char *path, const char *const arguments[],
                           char *const environment[], int input, int output, pid_t *pid);

/* ---- sockets ---- */

/* Converts an address for a socket of `family` (AF_INET, AF_INET6, or 0 for the address's own
 * family). An IPv4 address is mapped for an IPv6 socket. Returns the length, or 0 if the socket
 * cannot use the address. */
socklen_t hm_socket_address(const struct hm_addr *addr, int family, struct sockaddr_storage *out);
/* Converts any struct sockaddr, and unmaps IPv4-mapped addresses. Returns an unset address for
 * NULL and for other families. */
struct hm_addr hm_socket_addr(const void *from);

#ifdef __cplusplus
}
#endif

#endif
