/* Tests which patterns of a problem reach the level of an alert. */
#include "core/base/memory.h"
#include "modules/commands/events/problem_levels.h"
#include "tests/unit/test.h"

#include <string.h>

#define DELAY_MS      5000u
#define SLOW_DELAY_MS 15000u
#define SURVEY_MS     1000u

/* The hashes of two services. */
constexpr uint64_t SHOP = 1;
constexpr uint64_t BLOG = 2;

/* Makes a survey for each character; '#' shows the problem, and 'w' shows the problem with the long
 * delay. Returns true if the level got full. */
static bool run_surveys(struct hm_problem_levels *levels, const char *pattern, unsigned repeats)
{
    bool was_full = false;
    for (size_t i = 0; i < repeats * strlen(pattern); i++) {
        if (pattern[i % strlen(pattern)] == '#') {
            hm_problem_levels_observe(levels, "shop", SHOP, DELAY_MS);
        } else if (pattern[i % strlen(pattern)] == 'w') {
            hm_problem_levels_observe(levels, "shop", SHOP, SLOW_DELAY_MS);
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

/* Returns true if one of the outages, which are `gap_s` apart, fills the level. */
static bool run_outages(struct hm_problem_levels *levels, const char *outage, unsigned count,
                        unsigned gap_s)
{
    bool was_full = false;
    for (unsigned i = 0; i < count; i++) {
        was_full |= run_surveys(levels, outage, 1);
        run_surveys(levels, ".", gap_s);
    }
    return was_full;
}

static bool outages_alert(const char *outage, unsigned count, unsigned gap_s)
{
    HM_LOCAL(hm_problem_levels, levels);
    return run_outages(&levels, outage, count, gap_s);
}

static bool is_recurring(const struct hm_problem_levels *levels)
{
    return hm_problem_level_is_recurring(hm_problem_levels_find(levels, "shop"));
}

TEST(test_occasional_restarts_never_alert)
{
    assert_false(alerts("#####", 1));
    assert_false(alerts("###..........", 2));
    assert_false(outages_alert("####", 50, 100));
}

TEST(test_a_series_of_outages_alerts)
{
    assert_true(outages_alert("####", 3, 46));
    assert_true(outages_alert("###", 3, 99));
    assert_true(outages_alert("#", 11, 30));
    assert_true(outages_alert("w###", 3, 46));
}

TEST(test_a_deployment_and_its_rollback_are_no_series)
{
    assert_false(outages_alert("####", 2, 46));
    assert_false(outages_alert("#w#w#", 2, 46));
}

TEST(test_three_short_restarts_are_no_series)
{
    assert_false(outages_alert("##", 3, 10));
}

TEST(test_problems_with_the_long_delay_form_no_series)
{
    assert_false(outages_alert("wwwwwwww", 10, 60));
    assert_false(outages_alert("#wwwwwww", 3, 60));
}

TEST(test_an_outage_with_its_own_alert_is_not_part_of_a_series)
{
    HM_LOCAL(hm_problem_levels, levels);
    assert_true(run_outages(&levels, "########", 3, 30));
    assert_false(is_recurring(&levels));
    assert_false(run_outages(&levels, "####", 2, 30));
}

TEST(test_a_series_ends_after_100_quiet_seconds)
{
    HM_LOCAL(hm_problem_levels, levels);
    run_outages(&levels, "####", 3, 99);
    assert_true(is_recurring(&levels));
    run_surveys(&levels, ".", 1);
    assert_null(hm_problem_levels_find(&levels, "shop"));
}

TEST(test_a_long_pause_between_surveys_does_not_count_as_an_outage)
{
    HM_LOCAL(hm_problem_levels, levels);
    run_surveys(&levels, "###", 1);
    hm_problem_levels_advance(&levels, 30000);
    const struct hm_problem_level *problem = hm_problem_levels_find(&levels, "shop");
    assert_true(problem->level == 0);
    assert_int_equal(problem->series.total_ms, 3 * SURVEY_MS);
}

/* Runs `count` outages that begin 20 seconds apart, `phase_ms` after a survey. The event log shows
 * each start and end, and constant changes of another service. Returns true for an alert. */
static bool logged_outages_alert(hm_ms duration_ms, unsigned count, hm_ms phase_ms)
{
    constexpr hm_ms PERIOD_MS = 20'000;
    HM_LOCAL(hm_problem_levels, levels);
    bool has_alert = false;
    for (hm_ms now = 1; now < count * PERIOD_MS; now++) {
        hm_ms at = now % PERIOD_MS;
        hm_ms elapsed_ms = (now - 1) % SURVEY_MS + 1;
        bool is_edge = at == phase_ms || at == phase_ms + duration_ms;
        hm_problem_levels_note_change(&levels, is_edge ? SHOP : BLOG, elapsed_ms);
        if (elapsed_ms == SURVEY_MS) {
            bool is_down = at >= phase_ms && at < phase_ms + duration_ms;
            run_surveys(&levels, is_down ? "#" : ".", 1);
            has_alert |= hm_problem_level_needs_alert(hm_problem_levels_find(&levels, "shop"));
        }
    }
    return has_alert;
}

TEST(test_the_event_log_decides_a_series_at_any_phase_of_the_surveys)
{
    for (hm_ms phase_ms = 50; phase_ms < SURVEY_MS; phase_ms += 100) {
        assert_true(logged_outages_alert(2450, 3, phase_ms));
        assert_true(logged_outages_alert(1700, 3, phase_ms));
        assert_false(logged_outages_alert(1600, 3, phase_ms));
        assert_false(logged_outages_alert(4000, 2, phase_ms));
        assert_false(logged_outages_alert(4900, 1, phase_ms));
    }
}

/* Returns the duration that is counted for an outage that the first survey shows `age_ms` after a
 * change of `changed`. */
static hm_ms measure_start(uint64_t service, uint64_t changed, hm_ms age_ms)
{
    constexpr hm_ms PAUSE_MS = 60'000;
    HM_LOCAL(hm_problem_levels, levels);
    hm_problem_levels_note_change(&levels, changed, PAUSE_MS - age_ms);
    hm_problem_levels_observe(&levels, "shop", service, DELAY_MS);
    hm_problem_levels_advance(&levels, PAUSE_MS);
    return hm_problem_levels_find(&levels, "shop")->series.total_ms;
}

TEST(test_only_a_recent_change_of_its_service_dates_a_problem)
{
    assert_int_equal(measure_start(SHOP, SHOP, 1200), 1200);
    assert_int_equal(measure_start(SHOP, 0, 1200), 1200);
    assert_int_equal(measure_start(SHOP, SHOP, 30'000), 0);
    assert_int_equal(measure_start(SHOP, BLOG, 1200), 0);
    assert_int_equal(measure_start(0, 0, 1200), 0);
}

TEST(test_an_event_that_is_read_late_does_not_make_an_outage_long)
{
    HM_LOCAL(hm_problem_levels, levels);
    run_surveys(&levels, "#", 1);
    hm_problem_levels_note_change(&levels, SHOP, 30'000);
    hm_problem_levels_advance(&levels, 30'000);
    assert_true(hm_problem_levels_find(&levels, "shop")->series.total_ms < DELAY_MS);
}
