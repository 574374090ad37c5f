/* A library that is preloaded into a node (LD_PRELOAD) to fake its environment. Each variable is
 * the path of a file with a number:
 *
 *  HIVEMIND_CLOCK  offset of the clock in seconds; read at each call
 *  HIVEMIND_LOAD   CPU load in percent
 *  HIVEMIND_LATE   delay of each event in milliseconds, as if the machine had been paused
 *  HIVEMIND_SYNC   duration of fdatasync in seconds
 *  HIVEMIND_CRASH  number of the call of fsync or fdatasync that kills the process */
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static _Atomic long late_ms; /* sum of all event delays */

/* Returns the number in the file whose path is in this environment variable, or 0. */
static long number_in(const char *variable)
{
    const char *path = getenv(variable);
    FILE *file = path ? fopen(path, "re") : NULL;
    long number = 0;
    if (file) {
        (void)!fscanf(file, "%ld", &number);
        (void)fclose(file);
    }
    return number;
}

static void count_sync(void)
{
    static _Atomic long count;
    if (++count == number_in("HIVEMIND_CRASH")) {
        (void)raise(SIGKILL);
    }
}

int fsync(int fd)
{
    count_sync();
    return (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fd)
{
    count_sync();
    (void)poll(NULL, 0, 1000 * (int)number_in("HIVEMIND_SYNC"));
    return (int)syscall(SYS_fdatasync, fd);
}

int epoll_pwait(int fd, struct epoll_event *events, int max_events, int timeout,
                const sigset_t *mask)
{
    int count = (int)syscall(SYS_epoll_pwait, fd, events, max_events, timeout, mask, _NSIG / 8);
    if (count > 0) {
        late_ms += number_in("HIVEMIND_LATE");
    }
    return count;
}

int epoll_wait(int fd, struct epoll_event *events, int max_events, int timeout)
{
    return epoll_pwait(fd, events, max_events, timeout, NULL);
}

time_t time(time_t *out)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    if (out) {
        *out = now.tv_sec;
    }
    return now.tv_sec;
}

int clock_gettime(clockid_t clock, struct timespec *out)
{
    int result = (int)syscall(SYS_clock_gettime, clock, out);
    if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE) {
        out->tv_sec += number_in("HIVEMIND_CLOCK");
    } else if (clock == CLOCK_MONOTONIC || clock == CLOCK_MONOTONIC_COARSE) {
        long ns = out->tv_nsec + late_ms % 1000 * 1000000;
        out->tv_sec += late_ms / 1000 + ns / 1000000000;
        out->tv_nsec = ns % 1000000000;
    }
    return result;
}

int getloadavg(double *out, int count)
{
    const char *path = getenv("HIVEMIND_LOAD");
    FILE *file = path ? fopen(path, "re") : NULL;
    int got = file && count ? fscanf(file, "%lf", out) : 0;
    if (file) {
        (void)fclose(file);
    }
    *out *= (double)sysconf(_SC_NPROCESSORS_ONLN) / 100;
    return got;
}
