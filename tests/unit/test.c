#include "tests/unit/test.h"

#include "core/base/assert.h"

#define TESTS_MAX 100

static struct CMUnitTest tests[TESTS_MAX]; /* cmocka skips entries without a function */
static size_t count;

void test_add(struct CMUnitTest test)
{
    HM_ASSERT(count < TESTS_MAX);
    tests[count++] = test;
}

int main(void)
{
    return cmocka_run_group_tests(tests, set_up_all, tear_down_all);
}
