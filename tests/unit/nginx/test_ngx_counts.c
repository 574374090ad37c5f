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

TEST(test_many_endpoints)
{
    struct hm_endpoint_counts *counts = hm_alloc(1, sizeof *counts);
    uint64_t requests;
    for (uint32_t i = 0; i < 20000; i++) {
        count_request(counts, i % 10000, 1000);
    }
    size_t count = reported(counts, &requests);
    assert_true(count > HM_ENDPOINT_SLOTS / 2 && count <= HM_ENDPOINT_SLOTS + 1);
    assert_int_equal(requests, 20000); /* no request is lost */
    hm_free(counts);
}

/* Containers come and go, so slots are reused for the endpoints that currently receive requests. */
TEST(test_slots_are_released)
{
    struct hm_endpoint_counts *counts = hm_alloc(1, sizeof *counts);
    uint64_t requests;
    for (uint32_t i = 0; i < 10000; i++) {
        count_request(counts, i, 1000);
    }
    uint64_t others = counts->others.requests;
    for (uint32_t i = 0; i < 100; i++) {
        count_request(counts, 20000 + i, 1000 + HM_ENDPOINT_IDLE_MS + 1);
    }
    assert_int_equal(counts->others.requests, others);
    (void)reported(counts, &requests);
    hm_free(counts);
}

/* Two workers that first see an endpoint at the same time may each allocate a slot. */
TEST(test_two_slots)
{
    struct hm_endpoint_counts *counts = hm_alloc(1, sizeof *counts);
    uint64_t requests;
    count_request(counts, 1, 1000);
    for (size_t i = 0; i < HM_ENDPOINT_SLOTS; i++) {
        if (counts->slots[i].key) {
            counts->slots[(i + 1) % HM_ENDPOINT_SLOTS] = counts->slots[i];
            break;
        }
    }
    assert_int_equal(reported(counts, &requests), 1);
    assert_int_equal(requests, 2);
    hm_free(counts);
}
