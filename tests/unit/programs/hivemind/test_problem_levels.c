/* Tests which patterns of a problem reach the level of an alert. */
#include "core/base/memory.h"
#include "core/programs/hivemind/commands/events/problem_levels.h"
#include "tests/unit/test.h"

#include <string.h>

#define DELAY_MS  5000u
#define SURVEY_MS 1000u

/* Makes a survey for each character; '#' shows the problem. Returns true if the level got full. */
static bool run_surveys(struct hm_problem_levels *levels, const char *pattern, unsigned repeats)
{
    bool was_full = false;
    for (size_t i = 0; i < repeats * strlen(pattern); i++) {
        if (pattern[i % strlen(pattern)] == '#') {
            hm_problem_levels_observe(levels, "shop", DELAY_MS);
        }
        hm_problem_levels_advance(levels, SURVEY_MS);
        const struct hm_problem_level *problem = hm_problem_levels_find(levels, "shop");
        was_full |= problem && problem->level >= 1;
    }
    return was_full;
}

static bool alerts(const char *pattern, unsigned repeats)
{
    HM_LOCAL(hm_problem_levels, levels);
    return run_surveys(&levels, pattern, repeats);
}

TEST(test_a_problem_that_exists_most_of_the_time_alerts)
{
    assert_true(alerts("#######", 1));
    assert_true(alerts("####..", 4));
    assert_true(alerts("##.", 10));
    assert_true(alerts("##...", 6));
    assert_true(alerts("####...", 5));
}

TEST(test_occasional_restarts_never_alert)
{
    assert_false(alerts("#####", 1));
    assert_false(alerts("###.............", 100));
    assert_false(alerts("###..........", 2));
    assert_false(alerts("#.....", 100));
}

TEST(test_a_long_pause_between_surveys_does_not_count_as_an_outage)
{
    HM_LOCAL(hm_problem_levels, levels);
    run_surveys(&levels, "###", 1);
    hm_problem_levels_advance(&levels, 30000);
    assert_null(hm_problem_levels_find(&levels, "shop"));
}
