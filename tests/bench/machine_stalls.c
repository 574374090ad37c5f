#include "tests/bench/machine_stalls.h"

#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stddef.h>
#include <time.h>

#define SAMPLE_INTERVAL_NS 500000u
#define LATE_NS            2000000u /* longer than any interrupt or kernel preemption delay */
#define STILLS_MAX         65536u

static struct {
    uint64_t from_ns;
    uint64_t to_ns;
} stills[STILLS_MAX]; /* in chronological order */
static size_t still_count;
static atomic_bool ends;
static pthread_t thread;
static bool watches;

static uint64_t now_ns(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

static void *watch(void *unused)
{
    const struct timespec pause = {.tv_nsec = SAMPLE_INTERVAL_NS};
    for (uint64_t last = now_ns(); !ends;) {
        (void)nanosleep(&pause, NULL);
        uint64_t now = now_ns();
        if (now - last > LATE_NS && still_count < STILLS_MAX) {
            stills[still_count].from_ns = last;
            stills[still_count++].to_ns = now;
        }
        last = now;
    }
    return unused;
}

void still_watch(void)
{
    watches = pthread_create(&thread, NULL, watch, NULL) == 0;
    if (watches &&
        pthread_setschedparam(thread, SCHED_FIFO, &(struct sched_param){.sched_priority = 1})) {
        still_end(); /* without real-time priority, other delays would look like stalls */
        still_count = 0;
    }
}

void still_end(void)
{
    ends = true;
    if (watches) {
        (void)pthread_join(thread, NULL);
        watches = false;
    }
}

uint64_t still_ns(uint64_t from_ns, uint64_t to_ns)
{
    size_t low = 0;
    uint64_t sum = 0;
    /* Find the first stall that ends after `from_ns`. */
    for (size_t high = still_count; low < high;) {
        size_t middle = (low + high) / 2;
        if (stills[middle].to_ns <= from_ns) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    for (; low < still_count && stills[low].from_ns < to_ns; low++) {
        uint64_t from = stills[low].from_ns > from_ns ? stills[low].from_ns : from_ns;
        uint64_t to = stills[low].to_ns < to_ns ? stills[low].to_ns : to_ns;
        sum += to - from;
    }
    return sum;
}

bool still_within(uint64_t from_ns, uint64_t to_ns)
{
    return still_ns(from_ns, to_ns) > 0;
}
