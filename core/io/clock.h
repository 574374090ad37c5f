/* The clocks of this machine in milliseconds. */
#pragma once

#include <hivemind/types.h>

#include <time.h>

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
static inline uint64_t hm_thread_computed_us(void)
{
    struct timespec used;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return (uint64_t)used.tv_sec * 1000000 + (uint64_t)used.tv_nsec / 1000;
}
