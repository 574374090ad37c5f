/* Tests per-endpoint request counters with few, many and removed endpoints. */
#include "core/base/memory.h"
#include "ngx_hivemind/routing/endpoint_counts.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

static const struct hm_name web = {.size = 3, .text = "web"};

static struct hm_addr addr_of(uint32_t number)
{
    return (struct hm_addr){
        .family = 4,
        .ip = {10, (uint8_t)(number >> 16), (uint8_t)(number >> 8), (uint8_t)number},
        .port = 80};
}

static void count_request(struct hm_endpoint_counts *counts, uint32_t number, hm_ms now)
{
    struct hm_addr addr = addr_of(number);
    hm_endpoint_counts_add(counts, hm_endpoint_counts_find(counts, &web, 1, &addr, now), now, 7, 7,
                           false);
}

/* Returns the number of reported endpoints, and stores their total request count in `requests`. */
static size_t reported(const struct hm_endpoint_counts *counts, uint64_t *requests)
{
    struct hm_metrics metrics = {0};
    hm_endpoint_counts_report(counts, &metrics);
    assert_int_equal(metrics.left_out, 0);
    size_t count = 0;
    *requests = 0;
    for (size_t i = 0; i < metrics.count; i++) {
        const struct hm_metric_family *family = &metrics.families[i];
        if (hm_bytes_equal(family->name, hm_bytes_of_text("hivemind_nginx_requests_total"))) {
            count = family->values_count;
            for (uint32_t v = 0; v < family->values_count; v++) {
                *requests += family->values[v].value;
            }
        }
    }
    hm_metrics_fini(&metrics);
    return count;
}

TEST(test_endpoints_beyond_the_slot_limit_lose_no_requests)
{
    struct hm_endpoint_counts *counts = hm_alloc(1, sizeof *counts);
    uint64_t requests;
    for (uint32_t i = 0; i < 40000; i++) {
        count_request(counts, i % 20000, 1000);
    }
    size_t count = reported(counts, &requests);
    assert_true(count > HM_COUNTER_SLOTS_MAX / 2 && count <= HM_COUNTER_SLOTS_MAX + 1);
    assert_int_equal(requests, 40000); /* no request is lost */
    hm_free(counts);
}

/* Containers come and go, so slots are reused for the endpoints that currently receive requests. */
TEST(test_slots_are_released)
{
    struct hm_endpoint_counts *counts = hm_alloc(1, sizeof *counts);
    uint64_t requests;
    for (uint32_t i = 0; i < 20000; i++) {
        count_request(counts, i, 1000);
    }
    uint64_t others = counts->endpoints.overflow_slot.counts.requests;
    for (uint32_t i = 0; i < 100; i++) {
        count_request(counts, 20000 + i, 1000 + HM_COUNTER_IDLE_MS + 1);
    }
    assert_int_equal(counts->endpoints.overflow_slot.counts.requests, others);
    (void)reported(counts, &requests);
    hm_free(counts);
}

/* Two workers that first see an endpoint at the same time may each allocate a slot. */
TEST(test_duplicate_slots_of_an_endpoint_are_summed)
{
    struct hm_endpoint_counts *counts = hm_alloc(1, sizeof *counts);
    uint64_t requests;
    count_request(counts, 1, 1000);
    const struct hm_counter_slot *first = &counts->endpoints.slots[0];
    struct hm_counter_slot *second =
        hm_counter_table_allocate(&counts->endpoints, first->key, &web, &first->addr, 1000);
    assert_ptr_not_equal(first, second);
    hm_endpoint_counts_add(counts, second, 1000, 7, 7, false);
    assert_int_equal(reported(counts, &requests), 1);
    assert_int_equal(requests, 2);
    hm_free(counts);
}

/* Slots are dense, so that unused slots occupy no memory. */
TEST(test_half_full_table_does_not_overflow)
{
    HM_AUTO_FREE struct hm_endpoint_counts *counts = hm_alloc(1, sizeof *counts);
    for (uint32_t i = 0; i < 8000; i++) {
        count_request(counts, i, 1000);
    }
    assert_int_equal(hm_counter_table_size(&counts->endpoints), 8000);
    assert_int_equal(counts->endpoints.overflowed_at, 0);
}

TEST(test_window_covers_the_last_minute)
{
    HM_AUTO_FREE struct hm_endpoint_counts *counts = hm_alloc(1, sizeof *counts);
    struct hm_counter_reading reading;
    uint32_t sample = 0;
    hm_endpoint_counts_sample(counts, 1000);
    for (hm_ms now = 2000; now < 200000; now += 1000) {
        count_request(counts, 1, now);
        hm_endpoint_counts_sample(counts, now);
        uint32_t window_ms = hm_endpoint_counts_find_window(counts, now, &sample);
        assert_true(window_ms >= hm_min(now - 1000, (hm_ms)60000) && window_ms <= 70000);
        assert_true(hm_counter_table_read(&counts->endpoints, 0, sample, &reading));
        assert_int_equal(reading.counts.requests, window_ms / 1000);
    }
    /* After a long pause of the node, old requests do not count as recent. */
    assert_int_equal(hm_endpoint_counts_find_window(counts, 900000, &sample), 0);
}

/* The node reads memory that the workers can write. */
TEST(test_a_corrupt_table_is_read_safely)
{
    HM_AUTO_FREE struct hm_endpoint_counts *counts = hm_alloc(1, sizeof *counts);
    uint64_t requests;
    count_request(counts, 1, 1000);
    counts->endpoints.used = UINT32_MAX;
    counts->endpoints.slots[0].service.size = UINT8_MAX;
    hm_endpoint_counts_sample(counts, 1000);
    assert_int_equal(reported(counts, &requests), 0);
    memset(counts->endpoints.cells, 0xee, sizeof counts->endpoints.cells);
    assert_int_equal(reported(counts, &requests), 0);
}
