#include "tests/unit/test.h"

#include "core/base/assert.h"

#include <fnmatch.h>
#include <stdio.h>

#define TESTS_MAX 100

static struct CMUnitTest tests[TESTS_MAX]; /* cmocka skips entries without a function */
static size_t count;

void test_add(struct CMUnitTest test)
{
    HM_ASSERT(count < TESTS_MAX);
    tests[count++] = test;
}

/* Keeps the tests whose names match. Returns false, and changes nothing, if no name matches. */
static bool select_tests(const char *pattern)
{
    size_t selected = 0;
    HM_EACH(tests, count, test) {
        if (fnmatch(pattern, test->name, 0) == 0) {
            tests[selected++] = *test;
        }
    }
    if (selected == 0) {
        return false;
    }
    while (count > selected) {
        tests[--count] = (struct CMUnitTest){0};
    }
    return true;
}

int main(int argc, char **argv)
{
    if (argc > 2 || (argc == 2 && !select_tests(argv[1]))) {
        fprintf(stderr, "usage: %s [PATTERN]\nPATTERN must match one of these tests:\n", argv[0]);
        HM_EACH(tests, count, test) {
            fprintf(stderr, "  %s\n", test->name);
        }
        return 2;
    }
    return cmocka_run_group_tests(tests, set_up_all, tear_down_all);
}
