/* Tests the traffic figures at their limits, from the counters of one nginx to the JSON of the
 * control node. This file replaces the two nodes. */
#include "core/service/traffic_split.h"
#include "modules/sites/traffic/traffic_json.h"
#include "ngx_hivemind/node/traffic_report.h"
#include "tests/unit/test.h"

#include <hivemind/records.h>

#include <stdio.h>

#define START_MS    1000u
#define ROUND_INDEX 5u

static const char *failed_nginx;
static struct hm_buf last_reply;
static struct hm_module_record split; /* of every service */

const struct hm_records *hm_module_records(const struct hm_module_ctx *)
{
    return NULL;
}

const struct hm_module_record *hm_module_find_record(const struct hm_records *,
                                                     const struct hm_name *, struct hm_bytes)
{
    return split.index ? &split : NULL;
}

void hm_module_instances(const struct hm_module_ctx *, const struct hm_name *service,
                         void (*visit)(void *, const struct hm_module_instance *), void *context)
{
    const struct hm_addr addr = {.family = 4, .ip = {10, 0, 0, 1}, .port = 80};
    visit(context, &(struct hm_module_instance){.host = service, .addr = &addr});
}

void hm_module_reply(struct hm_module_ctx *, uint64_t, const struct hm_reply *reply)
{
    assert_int_equal(reply->status, HM_OK);
    assert_true(reply->body.size <= HM_MODULE_REQUEST_BYTES_MAX);
    hm_buf_set(&last_reply, reply->body);
}

json_t *hm_nginx_list_failed(const struct hm_module_ctx *)
{
    return failed_nginx ? json_pack("[s]", failed_nginx) : json_array();
}

static struct hm_endpoint_counts *create_counts(void)
{
    struct hm_endpoint_counts *counts = hm_alloc(1, sizeof *counts);
    hm_endpoint_counts_sample(counts, START_MS);
    return counts;
}

/* Counts 10 requests to a new service, whose name has the greatest length. Consecutive keys do not
 * collide. */
static void add_service(struct hm_endpoint_counts *counts, uint32_t number, uint64_t errors)
{
    char text[64];
    (void)snprintf(text, sizeof text, "s%062u", number);
    struct hm_name name = hm_name_of(text);
    struct hm_counter_slot *slot = hm_counter_table_allocate(&counts->services, number + 1, &name,
                                                             &(struct hm_addr){0}, START_MS + 1);
    hm_counter_slot_add(slot, &(struct hm_traffic_counts){.requests = 10, .errors = errors},
                        START_MS + 1);
}

/* Returns the new JSON for a service, or for "" the list with the worst service. */
static json_t *collect_figures(struct hm_endpoint_counts *counts, const char *service, hm_ms now)
{
    struct hm_nginx_target target = {.name = hm_name_of("n1")};
    struct hm_traffic_source source = {.state = HM_TRAFFIC_OK};
    struct hm_traffic_round round = {.service = hm_name_of(service),
                                     .index = ROUND_INDEX,
                                     .fanout = {&target, 1},
                                     .sources = &source};
    hm_traffic_report_reply(NULL, &(struct hm_role_request){.body = hm_bytes_of_text(service)},
                            &(struct hm_route_builder){0}, counts, now);
    assert_true(hm_traffic_sums_merge(&round.sums, hm_buf_view(&last_reply), &source.window_ms));
    hm_traffic_sums_finish(&round.sums);
    json_t *figures = hm_traffic_describe_figures(NULL, &round, 1);
    hm_traffic_sums_fini(&round.sums);
    hm_buf_fini(&last_reply);
    return figures;
}

static const json_t *get_from_first(const json_t *figures, const char *list, const char *key)
{
    return json_object_get(json_array_get(json_object_get(figures, list), 0), key);
}

static void expect_overflow(const json_t *figures, bool expected)
{
    assert_int_equal(json_is_true(json_object_get(figures, "overflow")), expected);
    assert_int_equal(json_is_false(json_object_get(figures, "complete")), expected);
}

TEST(test_truncated_reply_keeps_the_errors)
{
    const uint32_t last = HM_COUNTER_SLOTS_MAX - 1;
    HM_AUTO_FREE struct hm_endpoint_counts *counts = create_counts();
    for (uint32_t i = 0; i <= last; i++) {
        add_service(counts, i, i == last ? 10 : 0);
    }
    assert_int_equal(counts->services.overflowed_at, 0);
    json_auto_t *figures = collect_figures(counts, "", 60000);
    expect_overflow(figures, true);
    assert_true(json_is_true(get_from_first(figures, "services", "failing")));
}

TEST(test_service_without_a_slot_is_unknown)
{
    HM_AUTO_FREE struct hm_endpoint_counts *counts = create_counts();
    for (uint32_t i = 0; i <= HM_COUNTER_SLOTS_MAX; i++) {
        add_service(counts, i, 0);
    }
    json_auto_t *figures = collect_figures(counts, "web", 60000);
    expect_overflow(figures, true);
    assert_true(json_is_null(json_object_get(figures, "requests_per_second")));
    assert_true(json_is_null(get_from_first(figures, "instances", "requests")));

    /* The overflow leaves the window. */
    hm_endpoint_counts_sample(counts, 60000);
    json_auto_t *later = collect_figures(counts, "web", 120000);
    expect_overflow(later, false);
    assert_true(json_is_integer(json_object_get(later, "requests")));
}

TEST(test_version_of_a_newer_split_is_unknown)
{
    HM_AUTO_FREE struct hm_endpoint_counts *counts = create_counts();
    HM_LOCAL(hm_buf, value);
    hm_split_write(&(struct hm_split){.count = 1, .shares = {{.tag = {2, "v2"}, .percent = 100}}},
                   &value);
    split = (struct hm_module_record){.index = ROUND_INDEX, .value = hm_buf_view(&value)};
    json_auto_t *current = collect_figures(counts, "web", 60000);
    split.index++;
    json_auto_t *outdated = collect_figures(counts, "web", 60000);
    split = (struct hm_module_record){0};
    assert_true(json_is_integer(get_from_first(current, "versions", "requests")));
    assert_true(json_is_null(get_from_first(outdated, "versions", "requests")));
}

TEST(test_nginx_that_fails_during_a_round_is_listed_once)
{
    HM_AUTO_FREE struct hm_endpoint_counts *counts = create_counts();
    failed_nginx = "n1";
    json_auto_t *during = collect_figures(counts, "", 60000);
    failed_nginx = "n2";
    json_auto_t *before = collect_figures(counts, "", 60000);
    failed_nginx = NULL;
    assert_int_equal(json_array_size(json_object_get(during, "nginx")), 1);
    assert_int_equal(json_array_size(json_object_get(before, "nginx")), 2);
    assert_true(json_is_false(json_object_get(before, "complete")));
}

TEST(test_slow_service_precedes_a_busier_service)
{
    HM_AUTO_FREE struct hm_endpoint_counts *counts = create_counts();
    const struct hm_name name = hm_name_of("slow");
    add_service(counts, 0, 0);
    struct hm_counter_slot *slot =
        hm_counter_table_allocate(&counts->services, 2, &name, &(struct hm_addr){0}, START_MS + 1);
    hm_counter_slot_add(slot, &(struct hm_traffic_counts){.requests = 1, .first_byte_ms = 900},
                        START_MS + 1);
    json_auto_t *figures = collect_figures(counts, "", 60000);
    assert_string_equal(json_string_value(get_from_first(figures, "services", "service")), "slow");
}
