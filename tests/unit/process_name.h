/* The name of the test's process, for tests of messages that identify a process. */
#pragma once

#include "tests/unit/test.h"

#include <sys/prctl.h>

/* Returns the kernel's name of this process, in a static buffer. Under qemu-user, the name is the
 * emulator's and not the test program's. */
static inline const char *test_process_name(void)
{
    static char name[16]; /* the size that prctl(2) requires */
    assert_int_equal(prctl(PR_GET_NAME, name), 0);
    return name;
}
