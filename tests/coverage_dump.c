/* Linked into every program and shared library of the coverage build. gcov writes its counters at
 * exit, so a killed process would contribute nothing. The tests therefore send SIGRTMAX before
 * SIGKILL (system/coverage_dump.py). Each library has its own copy of gcov, so the handlers form a
 * chain, whose last link kills the process. */
#include <gcov.h>
#include <signal.h>

static void (*previous_handler)(int);

/* __gcov_dump() is not async-signal-safe. If it deadlocks, the test sends SIGKILL after a timeout,
 * and only the counters of this process are lost. */
static void dump_counters(int number)
{
    __gcov_dump();
    if (previous_handler != SIG_DFL && previous_handler != SIG_IGN) {
        previous_handler(number);
    }
    (void)raise(SIGKILL);
}

__attribute__((constructor)) static void install_handler(void)
{
    previous_handler = signal(SIGRTMAX, dump_counters);
}
