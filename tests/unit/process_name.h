/* The name of the test's process, for tests of messages that identify a process. */
#pragma once

#include "tests/unit/test.h"

#include <hivemind/system.h>

#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#define TEST_PORT_SEARCH_BUDGET_US 100000u

/* Returns the kernel's name of this process, in a static buffer. Under qemu-user, the name is the
 * emulator's and not the test program's. */
static inline const char *test_process_name(void)
{
    static char name[16]; /* the size that prctl(2) requires */
    assert_int_equal(prctl(PR_GET_NAME, name), 0);
    return name;
}

/* Returns the text with which `message` must identify this process as the owner of `port`, in a
 * static buffer. If other processes have many open files, the search for the owner can exhaust its
 * budget of CPU time, and the message then suggests a command instead. */
static inline const char *test_describe_port_owner(const char *message, uint16_t port)
{
    static char owner[64];
    snprintf(owner, sizeof owner, "another process (see `ss -tuanp sport = %u`)", port);
    bool may_be_exhausted = hm_thread_cpu_us() >= TEST_PORT_SEARCH_BUDGET_US;
    if (may_be_exhausted && strstr(message, owner) != NULL) {
        return owner;
    }
    snprintf(owner, sizeof owner, "%s (pid %d)", test_process_name(), (int)getpid());
    return owner;
}
