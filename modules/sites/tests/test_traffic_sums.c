/* Tests how a control node sums the traffic of several nginx nodes. */
#include "modules/sites/traffic/traffic_sums.h"
#include "tests/unit/test.h"

static const struct hm_traffic_row web = {.service = {3, "web"}};

static void merge_counts(struct hm_traffic_sums *sums, const char *tag, uint32_t window_ms,
                         struct hm_traffic_counts counts)
{
    HM_LOCAL(hm_buf, reply);
    const struct hm_traffic_row row = {
        .service = web.service, .tag = hm_name_of(tag), .counts = counts};
    hm_traffic_header_write(&reply, (struct hm_traffic_header){.window_ms = window_ms});
    hm_traffic_row_write(&reply, &row);
    assert_int_equal(hm_traffic_sums_merge(sums, hm_buf_view(&reply), &window_ms),
                     counts.errors <= counts.requests);
}

static void merge_row(struct hm_traffic_sums *sums, const char *tag, uint32_t window_ms,
                      uint64_t requests, uint64_t errors)
{
    merge_counts(sums, tag, window_ms, (struct hm_traffic_counts){requests, errors});
}

TEST(test_each_rate_uses_its_own_window)
{
    HM_LOCAL(hm_traffic_sums, sums);
    merge_row(&sums, "", 60000, 600, 0);
    merge_row(&sums, "", 20000, 100, 0);
    merge_row(&sums, "", 1, 10, 0);        /* a start causes no spike */
    merge_row(&sums, "", 60000, 600, 601); /* invalid */
    assert_true(hm_traffic_sums_find(&sums, &web)->rate == 10 + 5 + 1);
}

TEST(test_error_levels_follow_the_thresholds)
{
    static const struct {
        uint64_t requests[2], errors[2];
        enum hm_error_level level;
    } cases[] = {
        {{100, 100}, {5, 5}, HM_ERRORS_FAILING},
        {{100, 101}, {5, 5}, HM_ERRORS_ELEVATED},
        {{4, 5}, {4, 5}, HM_ERRORS_ELEVATED},
        {{1, 49}, {1, 0}, HM_ERRORS_ELEVATED},
        {{1, 50}, {1, 0}, HM_ERRORS_LOW},
        {{200, UINT64_MAX}, {10, 0}, HM_ERRORS_FAILING}, /* forged requests hide nothing */
    };
    HM_EACH(cases, HM_COUNT(cases), one) {
        HM_LOCAL(hm_traffic_sums, sums);
        merge_row(&sums, "", 60000, one->requests[0], one->errors[0]);
        merge_row(&sums, "", 60000, one->requests[1], one->errors[1]);
        hm_traffic_sums_finish(&sums);
        assert_int_equal(hm_traffic_sums_find(&sums, &web)->level, one->level);
    }
}

TEST(test_small_canary_fails_its_service)
{
    HM_LOCAL(hm_traffic_sums, sums);
    merge_row(&sums, "", 60000, 10000, 10);
    merge_row(&sums, "v2", 60000, 50, 5);
    merge_row(&sums, "v2", 60000, 50, 5);
    hm_traffic_sums_finish(&sums);
    assert_int_equal(hm_traffic_sums_find(&sums, &web)->level, HM_ERRORS_FAILING);
}

/* An outage has its own alert. Each of its 20 requests explains up to three failed attempts. */
TEST(test_the_retries_of_unserved_requests_raise_no_alert_for_a_version)
{
    static const struct {
        uint64_t failed_attempts;
        bool alerts;
    } cases[] = {{20, false}, {60, false}, {69, false}, {70, true}};
    const struct hm_traffic_counts service = {.requests = 120, .errors = 20, .unserved = 20};
    HM_EACH(cases, HM_COUNT(cases), one) {
        HM_LOCAL(hm_traffic_sums, sums);
        merge_counts(&sums, "", 60000, service);
        merge_row(&sums, "v2", 60000, 100 + one->failed_attempts, one->failed_attempts);
        hm_traffic_sums_finish(&sums);
        assert_int_equal(hm_traffic_sums_find(&sums, &web)->has_alerting_version, one->alerts);
    }
}
