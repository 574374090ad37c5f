/* Tests the conversion of metrics from counters to the Prometheus text format. */
#include "core/wire/metrics_text.h"
#include "tests/unit/test.h"

#include <stdint.h>
#include <stdio.h>

static const struct hm_metric queries = {"hm_queries_total", "Questions", HM_METRIC_COUNTER, 0};
static const struct hm_metric syncs = {"hm_sync_seconds", "Syncs", HM_METRIC_HISTOGRAM, 6};

/* Returns the text that a scraper reads, after an encoding round trip. */
static char *text_of(const struct hm_metrics *metrics)
{
    struct hm_buf bytes = {0};
    struct hm_buf text = {0};
    struct hm_arena arena = {0};
    struct hm_message reply = hm_metrics_reply(metrics);
    struct hm_message read;
    hm_message_encode(&bytes, &reply);
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&bytes), HM_MSG_metrics_reply, &arena, &read), HM_OK);
    hm_metrics_text(&read.metrics_reply, &text);
    hm_buf_append(&text, "", 1);
    hm_buf_fini(&bytes);
    hm_arena_fini(&arena);
    return (char *)text.data;
}

static void assert_text(struct hm_metrics *metrics, const char *expected)
{
    char *text = text_of(metrics);
    assert_string_equal(text, expected);
    struct hm_buf owner = {.data = (uint8_t *)text};
    hm_buf_fini(&owner);
    hm_metrics_fini(metrics);
}

/* The samples of a metric are grouped together, regardless of the order in which they were
 * added. */
TEST(test_samples_are_grouped_by_metric)
{
    static const struct hm_metric age = {"hm_age_seconds", "Age\\\nof it", HM_METRIC_GAUGE, 3};
    struct hm_metrics metrics = {0};
    hm_metrics_add(&metrics, &queries, (struct hm_metric_label[]){{"zone", "a"}, {"type", "A"}}, 2,
                   7);
    hm_metrics_add(&metrics, &age, NULL, 0, 12050);
    hm_metrics_add(&metrics, &queries, &(struct hm_metric_label){"zone", "\"b\\\n"}, 1, UINT64_MAX);
    hm_metrics_add(&metrics, &age, &(struct hm_metric_label){"of", "2"}, 1, 2000);
    assert_text(&metrics, "# HELP hm_queries_total Questions\n"
                          "# TYPE hm_queries_total counter\n"
                          "hm_queries_total{zone=\"a\",type=\"A\"} 7\n"
                          "hm_queries_total{zone=\"\\\"b\\\\\\n\"} 18446744073709551615\n"
                          "# HELP hm_age_seconds Age\\\\\\nof it\n"
                          "# TYPE hm_age_seconds gauge\n"
                          "hm_age_seconds 12.05\n"
                          "hm_age_seconds{of=\"2\"} 2\n");
}

/* Buckets are reported as individual counts, and printed cumulatively for Prometheus. */
TEST(test_histogram_buckets_are_printed_cumulatively)
{
    struct hm_metrics metrics = {0};
    const struct hm_metric_histogram histogram = {
        .bounds = (uint64_t[]){100, 2500000},
        .counts = (uint64_t[]){3, 0, 2},
        .bound_count = 2,
        .sum = 7000042,
    };
    hm_metrics_add_histogram(&metrics, &syncs, &(struct hm_metric_label){"disk", "a"}, 1,
                             &histogram);
    assert_text(&metrics, "# HELP hm_sync_seconds Syncs\n"
                          "# TYPE hm_sync_seconds histogram\n"
                          "hm_sync_seconds_bucket{disk=\"a\",le=\"0.0001\"} 3\n"
                          "hm_sync_seconds_bucket{disk=\"a\",le=\"2.5\"} 3\n"
                          "hm_sync_seconds_bucket{disk=\"a\",le=\"+Inf\"} 5\n"
                          "hm_sync_seconds_sum{disk=\"a\"} 7.000042\n"
                          "hm_sync_seconds_count{disk=\"a\"} 5\n");
}

/* One invalid name would make Prometheus reject all other metrics. */
TEST(test_invalid_names_are_dropped)
{
    static const struct hm_metric odd = {"7 of-mine", "Odd", HM_METRIC_GAUGE, 0};
    struct hm_metrics metrics = {0};
    hm_metrics_add(&metrics, &odd, &(struct hm_metric_label){"a b", "c"}, 1, 1);
    assert_text(&metrics, "# HELP __of_mine Odd\n# TYPE __of_mine gauge\n__of_mine{a_b=\"c\"} 1\n");
}

/* The number of samples from a careless module is bounded, but unlabeled metrics are always
 * reported. */
TEST(test_the_number_of_samples_is_bounded)
{
    struct hm_metrics metrics = {0};
    struct hm_buf bytes = {0};
    char text[32];
    for (uint32_t i = 0; i < 200000; i++) {
        snprintf(text, sizeof text, "service-%u", i);
        hm_metrics_add(&metrics, &queries, &(struct hm_metric_label){"service", text}, 1, i);
    }
    assert_true(metrics.left_out > 100000 && metrics.left_out < 200000);
    uint64_t left_out = metrics.left_out;
    hm_metrics_add(&metrics, &syncs, NULL, 0, 1);
    assert_int_equal(metrics.left_out, left_out);
    struct hm_message reply = hm_metrics_reply(&metrics);
    hm_message_encode(&bytes, &reply);
    assert_true(bytes.size < 1u << 20); /* the maximum size of a reply to a module */
    hm_buf_fini(&bytes);
    hm_metrics_fini(&metrics);
}
