/* Tests the split that is proposed for a failing version. */
#include "modules/sites/traffic/rollback.h"
#include "tests/unit/test.h"

#include <hivemind/base.h>

#define VERSION(tag, share, more) "{\"tag\": \"" tag "\", \"share\": " #share more "}"
#define FAILING(share)            VERSION("new", share, ", \"failing\": true")

static void expect_proposal(const char *versions, const char *expected)
{
    json_auto_t *list = json_loads(versions, 0, nullptr);
    assert_non_null(list);
    json_auto_t *shares = hm_rollback_propose(list);
    HM_AUTO_FREE char *text = json_dumps(shares, 0);
    assert_string_equal(text, expected);
}

TEST(the_largest_working_version_gets_the_share)
{
    expect_proposal("[" FAILING(10) "," VERSION("a", 20, "") "," VERSION("b", 70, "") "]",
                    "[\"a=20\", \"b=80\"]");
    expect_proposal("[" FAILING(100) "," VERSION("blue", 0, "") "]", "[\"blue=100\"]");
}

TEST(nothing_is_proposed_without_a_clear_choice)
{
    expect_proposal("[" FAILING(100) "," VERSION("a", 0, "") "," VERSION("b", 0, "") "]", "[]");
    expect_proposal("[" FAILING(0) "," VERSION("a", 100, "") "]", "[]");
    expect_proposal("[" FAILING(90) "," VERSION("a", 10, ", \"high_error_ratio\": true") "]", "[]");
}
