/* Reports a speed that a unit test observes to `./build.sh bench speeds`, which checks the goal.
 * See tests/system/speed_goals.py. */
#pragma once

#include "tests/unit/test.h"

#include <stdio.h>
#include <stdlib.h>

static inline void report_speed(const char *name, uint64_t elapsed_us, uint64_t goal_us)
{
    const char *path = getenv("HIVEMIND_SPEEDS");
    if (!path) {
        return;
    }
    FILE *file = fopen(path, "a");
    assert_non_null(file);
    fprintf(file, "%f %f %s\n", (double)elapsed_us / 1e6, (double)goal_us / 1e6, name);
    assert_int_equal(fclose(file), 0);
}
