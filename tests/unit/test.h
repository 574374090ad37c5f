/* Defines the tests of one program. cmocka runs them in the order of their definitions. */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* `TEST(name) {..}` defines a test. `TEST(name, set_up, tear_down) {..}` adds cmocka's fixture
 * functions, and `*test_state` is then the state that set_up has stored. */
#define TEST(name, ...)                                          \
    static void name(void **test_state);                         \
    __attribute__((constructor)) static void add_##name(void)    \
    {                                                            \
        test_add((struct CMUnitTest){#name, name, __VA_ARGS__}); \
    }                                                            \
    static void name(void **test_state __attribute__((unused)))

void test_add(struct CMUnitTest test);

/* Optional functions that run before the program's first test and after its last test. */
int set_up_all(void **) __attribute__((weak));
int tear_down_all(void **) __attribute__((weak));
