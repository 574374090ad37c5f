/* Makes a test program run only the test HIVEMIND_ONLY_TEST, with the bug HIVEMIND_PLANTED_BUG
 * from sim/planted.txt enabled. If either name is unknown, the program passes, which fails the
 * mutation test. */
#include "tests/sim/plant.h"
#include "tests/unit/test.h"

#include <stdlib.h>

const char *hm_planted_bug;

__attribute__((constructor)) static void select_test_and_bug(void)
{
    hm_planted_bug = getenv("HIVEMIND_PLANTED_BUG");
    cmocka_set_test_filter(getenv("HIVEMIND_ONLY_TEST"));
}
