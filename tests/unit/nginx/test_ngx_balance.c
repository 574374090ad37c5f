/* Tests load balancing in nginx workers, including how the balancer reacts to failures. */
#include "core/base/hash.h"
#include "tests/unit/nginx/balance_fixture.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

TEST(shares_follow_the_weights, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_route_draft draft = {0};
    draft_endpoint(&draft, "10.0.0.1:80", 1, HM_TABLE_PASSING);
    draft_endpoint(&draft, "10.0.0.2:80", 3, HM_TABLE_PASSING);
    draft_endpoint(&draft, "10.0.0.3:80", 9, HM_TABLE_SUSPECT);
    draft_endpoint(&draft, "10.0.0.4:80", 9, HM_TABLE_DRAINING);
    assert_int_equal(put_service(&fixture->writer, "web", &draft), HM_OK);
    int hits[5] = {0};
    for (int i = 0; i < 4000; i++) { /* in flight for ever */
        struct hm_balance_tries tries = {0};
        struct hm_table_endpoint chosen;
        assert_int_equal(choose(fixture, &tries, &chosen), HM_OK);
        hits[chosen.addr.ip[3]]++;
    }
    assert_in_range(hits[1], 900, 1100);
    assert_in_range(hits[2], 2900, 3100);
    assert_int_equal(hits[3] + hits[4], 0);
}

TEST(a_service_without_instances_is_not_found, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_balance_tries tries = {0};
    struct hm_table_endpoint chosen;
    assert_int_equal(choose(fixture, &tries, &chosen), HM_NOT_FOUND);
    offer(fixture, 0, 0);
    assert_int_equal(choose(fixture, &tries, &chosen), HM_NOT_FOUND);
    offer(fixture, 1, 0);
    assert_int_equal(choose(fixture, &tries, &chosen), HM_OK);
}

static void assert_vhost(struct fixture *fixture, const char *vhost, const char *wanted)
{
    struct hm_name service = hm_name_of("none");
    (void)!hm_balance_find_vhost(&fixture->table, HM_ROUTE_VHOST, hm_bytes_of_text(vhost),
                                 &service);
    assert_string_equal(service.text, wanted);
}

TEST(exact_names_come_before_wildcards, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    put_vhost(&fixture->writer, "*.shop.example", "shops");
    put_vhost(&fixture->writer, "*.eu.shop.example", "europe");
    put_vhost(&fixture->writer, "anna.shop.example", "anna");
    assert_vhost(fixture, "Anna.shop.example", "anna");
    assert_vhost(fixture, "ben.shop.example", "shops");
    assert_vhost(fixture, "a.b.anna.shop.example", "shops");
    assert_vhost(fixture, "ben.eu.Shop.example", "europe");
    assert_vhost(fixture, "*.shop.example", "shops");
    const char *const strangers[] = {
        "shop.example", ".shop.example", "ben.example", "*", "*.", "..", ".",
        "a..",          "*.*.*",         "example"};
    for (size_t i = 0; i < sizeof strangers / sizeof *strangers; i++) {
        assert_vhost(fixture, strangers[i], "none");
    }
}

TEST(a_dead_service_costs_a_few_connections, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    offer(fixture, 200, 0);         /* so few that none is forgotten (HM_BALANCE_WAYS) */
    for (int i = 0; i < 200; i++) { /* all are known to be dead after a third of them */
        assert_int_equal(-request(fixture, 200, false), HM_BALANCE_TRIES);
    }
    /* All endpoints recover. After one response, the others get requests immediately. */
    while (request(fixture, 0, false) < 0) {
    }
    struct hm_balance_tries tries = {0};
    struct hm_table_endpoint first, chosen;
    assert_int_equal(choose(fixture, &tries, &first), HM_OK);
    int others = 0;
    for (int i = 0; i < 100; i++) {
        tries = (struct hm_balance_tries){0};
        assert_int_equal(choose(fixture, &tries, &chosen), HM_OK);
        ended(fixture, &tries, HM_BALANCE_ANSWERED);
        others += !hm_addr_equal(&chosen.addr, &first.addr);
    }
    assert_in_range(others, 90, 100);
}

TEST(suspects_rank_between_broken_and_refusing_backends, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_balance_tries tries = {0};
    struct hm_table_endpoint chosen;
    offer(fixture, 2, 1);
    assert_int_equal(request(fixture, 2, true), 3); /* a page that breaks connections */
    assert_int_equal(request(fixture, 0, false), 1);
    for (fixture->now++; tries.count < 2; ended(fixture, &tries, HM_BALANCE_REFUSED)) {
        assert_int_equal(choose(fixture, &tries, &chosen), HM_OK);
    }
    for (int i = 0; i < 20; i++) {
        assert_int_equal(request(fixture, 2, true), 1);
    }
}

TEST(a_single_endpoint_is_always_tried, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    offer(fixture, 1, 0);
    for (int i = 0; i < 5; i++) {
        assert_int_equal(request(fixture, 1, false), -1);
    }
    assert_int_equal(request(fixture, 0, false), 1);
}

static void offer_numbers(struct fixture *fixture, const uint32_t *numbers, size_t count)
{
    struct hm_route_draft draft = {0};
    for (size_t i = 0; i < count; i++) {
        uint32_t n = numbers[i];
        hm_route_draft_add(
            &draft,
            &(struct hm_table_endpoint){
                .addr = {.family = 4,
                         .ip = {10, (uint8_t)(n >> 16), (uint8_t)(n >> 8), (uint8_t)n},
                         .port = 80},
                .weight = 1,
                .state = HM_TABLE_PASSING},
            NULL, 0);
    }
    assert_int_equal(put_service(&fixture->writer, "web", &draft), HM_OK);
}

static bool tries_first(struct fixture *fixture, uint8_t last, enum hm_try_outcome end)
{
    struct hm_balance_tries tries = {0};
    struct hm_table_endpoint chosen;
    assert_int_equal(choose(fixture, &tries, &chosen), HM_OK);
    ended(fixture, &tries, end);
    return chosen.addr.ip[3] == last;
}

/* Endpoints of other services may share a hash cell with this endpoint. */
TEST(failures_of_other_services_do_not_affect_an_endpoint, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    for (uint32_t n = 0; n < 8 * HM_BALANCE_CELLS; n++) {
        offer_numbers(fixture, &n, 1);
        (void)tries_first(fixture, 0, HM_BALANCE_FAILED);
    }
    uint32_t dead = 0xff0000;
    offer_numbers(fixture, &dead, 1);
    (void)tries_first(fixture, 0, HM_BALANCE_FAILED);
    for (uint32_t n = 1; n < 50; n++) {
        uint32_t both[] = {dead, dead + n};
        offer_numbers(fixture, both, 2);
        assert_true(tries_first(fixture, (uint8_t)n, HM_BALANCE_ANSWERED));
    }
}

/* Offers the only endpoint of service "sNUMBER". */
static void offer_alone(struct fixture *fixture, uint32_t number)
{
    char name[16];
    struct hm_route_draft draft = {0};
    snprintf(name, sizeof name, "s%u", number);
    hm_route_draft_add(
        &draft,
        &(struct hm_table_endpoint){.addr = {.family = 4,
                                             .ip = {10, 1, (uint8_t)(number >> 8), (uint8_t)number},
                                             .port = 80}},
        NULL, 0);
    assert_int_equal(put_service(&fixture->writer, name, &draft), HM_OK);
    fixture->target.service = hm_name_of(name);
}

/* Many sites are on an unresponsive machine. No request may be rejected for the sites of a
 * machine that is healthy or has just restarted. */
TEST(unresponsiveness_is_tracked_per_endpoint, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_table_endpoint chosen;
    for (uint32_t i = 0; i < 300; i++) {
        offer_alone(fixture, i);
        for (int waiting = 0; waiting < 2; waiting++) {
            struct hm_balance_tries tries = {0};
            assert_int_equal(choose(fixture, &tries, &chosen), HM_OK);
            hm_balance_note_slow(&fixture->balance, &fixture->target, &tries, fixture->now);
        }
    }
    for (uint32_t i = 1000; i < 3000; i++) {
        offer_alone(fixture, i);
        for (int probing = 0; probing < 3; probing++) {
            struct hm_balance_tries tries = {0};
            assert_int_equal(choose(fixture, &tries, &chosen), HM_OK);
            assert_int_equal(tries.probing, probing > 0);
            ended(fixture, &tries, HM_BALANCE_FAILED);
        }
    }
}

TEST(an_unresponsive_service_is_probed_each_second, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_balance_tries first = {0}, tries = {0};
    struct hm_table_endpoint chosen;
    offer(fixture, 2, 0);
    assert_int_equal(choose(fixture, &first, &chosen), HM_OK);
    hm_balance_note_slow(&fixture->balance, &fixture->target, &first, fixture->now);
    assert_int_equal(choose(fixture, &tries, &chosen), HM_OK);
    assert_false(tries.probing); /* the second endpoint */
    hm_balance_note_slow(&fixture->balance, &fixture->target, &tries, fixture->now);
    fixture->now += 3000; /* until then, the machines may only be stalling */
    for (int second = 0; second < 5; second++) {
        struct hm_balance_tries probe = {0}, other = {0};
        assert_int_equal(choose(fixture, &probe, &chosen), HM_OK);
        assert_true(probe.probing);
        fixture->now += HM_BALANCE_PROBE_MS - 1;
        assert_int_equal(choose(fixture, &other, &chosen), HM_UNREACHABLE);
        fixture->now++;
    }
    /* A refused connection costs no waiting, so every request may try the endpoint. */
    assert_int_equal(request(fixture, 2, false), -1);
    assert_int_equal(request(fixture, 2, false), -1);
    assert_int_equal(request(fixture, 0, false), 1);
    struct hm_balance_tries after = {0};
    assert_int_equal(choose(fixture, &after, &chosen), HM_OK);
    assert_false(after.probing);
}

/* nginx passes the last response on if no other endpoint is left. */
TEST(reports_whether_untried_endpoints_remain, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_table_endpoint chosen;
    for (unsigned count = 1; count <= 5; count++) {
        struct hm_balance_tries tries = {0};
        start_anew(fixture, count);
        offer(fixture, count - count / 2, count / 2);
        for (unsigned left = hm_min(count, HM_BALANCE_TRIES); left > 0; left--) {
            assert_true(hm_balance_has_more(&fixture->balance, &fixture->table, &fixture->target,
                                            &tries, fixture->now));
            assert_int_equal(choose(fixture, &tries, &chosen), HM_OK);
            assert_int_equal(tries.has_untried, left > 1);
            ended(fixture, &tries, HM_BALANCE_FAILED);
        }
        assert_false(hm_balance_has_more(&fixture->balance, &fixture->table, &fixture->target,
                                         &tries, fixture->now));
    }
    /* An endpoint that is marked down is not an alternative, but may be probed. */
    struct hm_balance_tries tries = {0};
    offer(fixture, 2, 0);
    start_anew(fixture, 1);
    assert_int_equal(choose(fixture, &tries, &chosen), HM_OK);
    ended(fixture, &tries, HM_BALANCE_FAILED);
    tries = (struct hm_balance_tries){0};
    assert_int_equal(choose(fixture, &tries, &chosen), HM_OK);
    assert_false(tries.has_untried);
    ended(fixture, &tries, HM_BALANCE_FAILED);
    assert_true(hm_balance_has_more(&fixture->balance, &fixture->table, &fixture->target, &tries,
                                    fixture->now));
}

/* Two instances restart in turn. The second goes down just after the first, which is still
 * marked down, has come back. */
TEST(a_backend_that_refused_is_retried, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    offer(fixture, 2, 0);
    for (int i = 0; i < 100; i++) {
        assert_int_equal(request(fixture, 2, false), -2);
        assert_in_range(request(fixture, 1, false), 1, 2);
        start_anew(fixture, (uint64_t)i);
    }
}

static struct hm_route_key key_of_web(void)
{
    struct hm_route_key key;
    assert_true(hm_route_key_set(&key, HM_ROUTE_SERVICE, hm_bytes_of_text("web")));
    return key;
}

/* Rebuilds the service's route, as the nginx node does. */
static void offer_again(struct fixture *fixture, unsigned passing, unsigned suspects)
{
    struct hm_route before, after;
    HM_LOCAL(hm_buf, old);
    assert_true(find_route(&fixture->table, HM_ROUTE_SERVICE, "web", &before));
    hm_buf_append(&old, before.data, before.size);
    offer(fixture, passing, suspects);
    assert_true(hm_route_open(&before, hm_buf_view(&old)));
    assert_true(find_route(&fixture->table, HM_ROUTE_SERVICE, "web", &after));
    hm_balance_changed(&fixture->known, key_of_web().hash, &before, &after, fixture->now);
}

TEST(a_recovered_backend_gets_requests, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_balance_tries late = {0};
    struct hm_table_endpoint chosen;
    offer(fixture, 1, 0);
    assert_int_equal(choose(fixture, &late, &chosen), HM_OK);
    offer(fixture, 2, 0);
    fail_first(fixture);
    fixture->now += 1000;
    offer_again(fixture, 2, 1); /* a different endpoint has changed */
    assert_int_equal(choices_of_first(fixture), 0);
    struct hm_route_draft draft = {0};
    draft_endpoint(&draft, "10.0.0.1:80", 1, HM_TABLE_PASSING);
    assert_int_equal(put_service(&fixture->writer, "web", &draft), HM_OK); /* it was taken out */
    offer_again(fixture, 2, 0);
    fixture->now += 100;
    ended(fixture, &late, HM_BALANCE_FAILED); /* a request from before that */
    assert_true(choices_of_first(fixture) > 1);
    fail_first(fixture);
    assert_int_equal(choices_of_first(fixture), 0);
}

/* Offers two endpoints. If `unseen`, the first was never seen listening. */
static void offer_unseen(struct fixture *fixture, bool unseen)
{
    struct hm_route_draft draft = {0};
    for (uint8_t i = 0; i < 2; i++) {
        struct hm_table_endpoint endpoint = {.addr = {.family = 4, .ip = {10, 0, 0, i}, .port = 80},
                                             .is_port_unseen = unseen && i == 0};
        hm_route_draft_add(&draft, &endpoint, NULL, 0);
    }
    assert_int_equal(put_service(&fixture->writer, "web", &draft), HM_OK);
}

TEST(a_backend_that_listens_late_gets_requests, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    HM_LOCAL(hm_buf, old);
    struct hm_route before, after;
    offer_unseen(fixture, true);
    fail_first(fixture);
    fixture->now += 100;
    assert_true(find_route(&fixture->table, HM_ROUTE_SERVICE, "web", &before));
    hm_buf_append(&old, before.data, before.size);
    assert_true(hm_route_open(&before, hm_buf_view(&old)));
    hm_balance_changed(&fixture->known, key_of_web().hash, &before, &before,
                       fixture->now); /* nothing new */
    assert_int_equal(choices_of_first(fixture), 0);
    offer_unseen(fixture, false);
    assert_true(find_route(&fixture->table, HM_ROUTE_SERVICE, "web", &after));
    hm_balance_changed(&fixture->known, key_of_web().hash, &before, &after, fixture->now);
    assert_true(choices_of_first(fixture) > 1);
}

/* Refuses every try. Returns true if the request then waits. */
static bool waits(struct fixture *fixture, struct hm_balance_tries *tries)
{
    struct hm_table_endpoint chosen;
    while (choose(fixture, tries, &chosen) == HM_OK) {
        ended(fixture, tries, HM_BALANCE_REFUSED);
    }
    return hm_balance_should_wait(&fixture->balance, &fixture->target, tries, fixture->now);
}

static bool wakes(struct fixture *fixture, struct hm_balance_tries *tries)
{
    return hm_balance_should_wake(&fixture->balance, &fixture->table, &fixture->target, tries,
                                  fixture->now);
}

TEST(requests_wait_for_an_endpoint, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_balance_tries first = {0}, second = {0}, other = {0};
    offer(fixture, 1, 0);
    fixture->target.wait_ms = 10000;
    assert_true(waits(fixture, &first) && waits(fixture, &second));
    for (int i = 0; i < 20; i++) { /* only one waiting request probes the endpoint */
        fixture->now += HM_BALANCE_TEST_MS;
        assert_true(wakes(fixture, &first) && !wakes(fixture, &second));
        assert_true(waits(fixture, &first) && waits(fixture, &second));
        assert_int_equal(second.count, 0);
    }
    fixture->now += HM_BALANCE_TEST_MS;
    assert_int_equal(request(fixture, 0, false), 1);
    assert_true(wakes(fixture, &first) && wakes(fixture, &second));
    assert_true(waits(fixture, &second)); /* the endpoint is down again */
    fixture->now += 10000;
    assert_true(wakes(fixture, &second) && !waits(fixture, &second));
    assert_false(waits(fixture, &other)); /* it is down, and not only for a moment */
}

TEST(a_page_that_breaks_connections_blocks_no_client, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    offer(fixture, 1, 0);
    fixture->target.wait_ms = 10000;
    for (int i = 0; i < 20; i++) {
        assert_int_equal(request(fixture, 1, false), -1);
        assert_int_equal(request(fixture, 0, false), 1);
    }
}

TEST(requests_wait_while_a_service_is_withdrawn, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_balance_tries late = {0}, tries = {0};
    struct hm_table_endpoint chosen;
    struct hm_route before, none = {0};
    struct hm_route_key key = key_of_web();
    fixture->target.wait_ms = 10000;
    assert_false(waits(fixture, &tries)); /* there never was one */
    struct hm_name web = fixture->target.service;
    fixture->target.service = (struct hm_name){0}; /* the cluster has no such virtual host */
    assert_false(waits(fixture, &tries));
    fixture->target.service = web;
    offer(fixture, 1, 0);
    assert_int_equal(choose(fixture, &late, &chosen), HM_OK);
    fixture->now++;
    assert_true(find_route(&fixture->table, HM_ROUTE_SERVICE, "web", &before));
    hm_balance_changed(&fixture->known, key.hash, &before, &none, fixture->now);
    hm_writer_remove(&fixture->writer, &key);
    ended(fixture, &late, HM_BALANCE_ANSWERED); /* it finishes its work */
    assert_true(waits(fixture, &tries) && !wakes(fixture, &tries));
    offer(fixture, 1, 0);
    assert_true(wakes(fixture, &tries));
}

TEST(workers_learn_from_each_other, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    offer(fixture, 2, 0);
    fail_first(fixture);
    fixture->now -= 3; /* another worker, whose clock is read less often */
    hm_balance_init(&fixture->balance, &fixture->known, 3);
    assert_int_equal(choices_of_first(fixture), 0);
    fixture->now += TIMEOUT + 3;
    assert_int_equal(choices_of_first(fixture), 1);
    hm_balance_init(&fixture->balance, &fixture->known, 4);
    assert_int_equal(choices_of_first(fixture), 0); /* the first worker finds out */
}

/* Returns how many of 10,000 requests go to the first of two endpoints, with `in_flight`
 * concurrent requests. The first endpoint starts with `stuck` requests that never finish. */
static int share_of_first(struct fixture *fixture, const uint32_t weights[2], size_t in_flight,
                          int stuck)
{
    struct hm_balance_tries under_way[100] = {0};
    struct hm_table_endpoint chosen;
    struct hm_route_draft draft = {0};
    start_anew(fixture, 11);
    draft_endpoint(&draft, "10.0.0.1:80", weights[0], HM_TABLE_PASSING);
    assert_int_equal(put_service(&fixture->writer, "web", &draft), HM_OK);
    for (int i = 0; i < stuck; i++) {
        struct hm_balance_tries tries = {0};
        assert_int_equal(choose(fixture, &tries, &chosen), HM_OK);
    }
    draft_endpoint(&draft, "10.0.0.1:80", weights[0], HM_TABLE_PASSING);
    draft_endpoint(&draft, "10.0.0.2:80", weights[1], HM_TABLE_PASSING);
    assert_int_equal(put_service(&fixture->writer, "web", &draft), HM_OK);
    int hits = 0;
    for (size_t i = 0; i < 10000; i++) {
        struct hm_balance_tries *oldest = &under_way[i % in_flight];
        if (oldest->count) {
            ended(fixture, oldest, HM_BALANCE_ANSWERED);
        }
        *oldest = (struct hm_balance_tries){0};
        assert_int_equal(choose(fixture, oldest, &chosen), HM_OK);
        hits += chosen.addr.ip[3] == 1;
    }
    return hits;
}

TEST(shares_are_the_weights_at_any_load, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    const uint32_t light[] = {10, 100}, half[] = {50, 100}, even[] = {10, 10};
    assert_in_range(share_of_first(fixture, light, 1, 0), 820, 1000); /* 909 are due */
    assert_in_range(share_of_first(fixture, half, 1, 0), 3200, 3470); /* 3,333 */
    const size_t loads[] = {2, 4, 10, 30, 100};
    for (size_t i = 0; i < sizeof loads / sizeof *loads; i++) {
        assert_in_range(share_of_first(fixture, light, loads[i], 0), 640, 1180);
        assert_in_range(share_of_first(fixture, half, loads[i], 0), 2600, 4000);
    }
    /* An endpoint that hangs gets nothing more. */
    assert_in_range(share_of_first(fixture, even, 1, 50), 0, 100);
}

/* ---- the router ---- */

static void assert_near(double got, double wanted, double error)
{
    if (!(fabs(got - wanted) <= error)) {
        fail_msg("%g is not %g", got, wanted);
    }
}

#define NEAR 1
#define FAR  2

/* Client and instance 1 are in Stockholm, 2 is in Frankfurt and 3 in New York. */
static const struct hm_location locations[] = {
    {59.33, 18.06}, {59.33, 18.06}, {50.11, 8.68}, {40.71, -74.01}};

static struct hm_table_endpoint located(uint8_t number)
{
    struct hm_table_endpoint endpoint = {
        .addr = {.family = 4, .ip = {10, 0, 0, number}, .port = 80},
        .host = hm_name_of("host-0"),
        .is_located = true,
        .location = locations[number]};
    endpoint.host.text[5] = (char)('0' + number);
    return endpoint;
}

static void offer_located_endpoints(struct fixture *fixture, struct hm_endpoint_counts *counts)
{
    struct hm_route_draft draft = {0};
    for (uint8_t i = 1; i <= 3; i++) {
        struct hm_table_endpoint endpoint = located(i);
        hm_route_draft_add(&draft, &endpoint, NULL, 0);
    }
    assert_int_equal(put_service(&fixture->writer, "web", &draft), HM_OK);
    fixture->target.router = (struct hm_router){.dataset = "blog",
                                                .factors = {0.01, 1, 0.02, 1000},
                                                .counts = counts,
                                                .is_located = true,
                                                .client = locations[0]};
}

static const struct hm_score *score_of(struct fixture *fixture, uint8_t number)
{
    const struct hm_balance_tries tries = {0};
    assert_true(hm_balance_has_more(&fixture->balance, &fixture->table, &fixture->target, &tries,
                                    fixture->now));
    assert_int_equal(fixture->balance.score_count, 3);
    const struct hm_score *score = fixture->balance.scores;
    while (score->endpoint.addr.ip[3] != number) {
        score++;
    }
    return score;
}

static void count_answer(struct fixture *fixture, struct hm_endpoint_counts *counts, uint8_t number,
                         hm_ms took, bool failed)
{
    struct hm_addr addr = located(number).addr;
    const struct hm_name *service = &fixture->target.service;
    struct hm_counter_slot *slot =
        hm_endpoint_counts_find(counts, service, hm_hash_name_nocase(service), &addr, fixture->now);
    hm_endpoint_counts_add(counts, slot, fixture->now, took, took, failed);
}

TEST(the_score_combines_four_measurements, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_endpoint_counts *counts = calloc(1, sizeof *counts);
    struct hm_balance_tries tries = {0};
    struct hm_table_endpoint chosen;
    offer_located_endpoints(fixture, counts);
    assert_near(score_of(fixture, NEAR)->score, 1000, 1e-6); /* as nothing is known */
    assert_near(score_of(fixture, FAR)->figures[HM_DISTANCE_KM], 1183, 10);
    counts->round = 100;
    *hm_endpoint_counts_delay(counts, "blog", "host-2") = 90ull << 32 | 300;
    *hm_endpoint_counts_delay(counts, "blog", "host-3") = 90ull << 32 | 5000;
    for (int i = 0; i < 4; i++) {
        count_answer(fixture, counts, NEAR, 20, i == 0);
        count_answer(fixture, counts, FAR, 40, false);
    }
    assert_int_equal(choose(fixture, &tries, &chosen), HM_OK);
    assert_int_equal(chosen.addr.ip[3], FAR);
    /* Of 8 requests one has failed; what is expected of all counts as much as 128 requests. */
    const double near_errors = (1 + 128 * 0.1) / 132, far_errors = 128 * 0.1 / 132;
    const struct hm_score *score = score_of(fixture, FAR);
    assert_near(score->figures[HM_DELAY_MS], 300, 0);
    assert_near(score->score,
                1 / (3 + 40 * 2 + 0.02 * score->figures[HM_DISTANCE_KM] + 1000 * far_errors), 1e-6);
    score = score_of(fixture, NEAR); /* it has no replica */
    assert_near(score->score, 1 / (0.01 * 5000 + 20 + 1000 * near_errors), 1e-6);
    score = score_of(fixture, 3); /* nobody has asked it */
    assert_near(score->figures[HM_RESPONSE_MS], 30, 1e-6);
    assert_near(score->figures[HM_ERRORS], 0.1, 1e-6);
    /* A long-running streamed response does not count as load. */
    hm_balance_note_stream(&fixture->balance, &tries);
    assert_int_equal(score_of(fixture, FAR)->busy, 0);
    ended(fixture, &tries, HM_BALANCE_ANSWERED);
    /* If the client has no location, nginx's own location is used. */
    fixture->target.router.is_located = false;
    assert_near(score_of(fixture, FAR)->figures[HM_DISTANCE_KM], 0, 0);
    assert_true(counts->wants_location && counts->wants_delays);
    counts->is_located = true;
    counts->location = locations[3];
    assert_near(score_of(fixture, 3)->figures[HM_DISTANCE_KM], 0, 0);
    assert_near(score_of(fixture, NEAR)->figures[HM_DISTANCE_KM], 6320, 20);
    free(counts);
}

TEST(the_nearest_suspected_backend_is_preferred, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_endpoint_counts *counts = calloc(1, sizeof *counts);
    struct hm_route_draft draft = {0};
    offer_located_endpoints(fixture, counts);
    for (uint8_t i = 1; i <= 3; i++) {
        struct hm_table_endpoint endpoint = located(i);
        endpoint.state = HM_TABLE_SUSPECT;
        hm_route_draft_add(&draft, &endpoint, NULL, 0);
    }
    assert_int_equal(put_service(&fixture->writer, "web", &draft), HM_OK);
    for (int i = 0; i < 20; i++) {
        struct hm_balance_tries tries = {0};
        struct hm_table_endpoint chosen;
        assert_int_equal(choose(fixture, &tries, &chosen), HM_OK);
        assert_int_equal(chosen.addr.ip[3], NEAR);
        ended(fixture, &tries, HM_BALANCE_ANSWERED);
    }
    free(counts);
}

/* Sends a request every 10 ms, and returns the percentage for the near instance. It responds
 * after `near_ms`, the others after `far_ms`. One in `broken` requests fails at any instance; 0:
 * none; ONLY_NEAR: all at the near instance. */
#define ONLY_NEAR UINT64_MAX
static int share_of_near(struct fixture *fixture, struct hm_endpoint_counts *counts, hm_ms near_ms,
                         hm_ms far_ms, unsigned seconds, uint64_t broken)
{
    static struct {
        struct hm_balance_tries tries;
        hm_ms since, until;
    } flights[1000];
    unsigned hits = 0;
    for (unsigned i = 0; i < seconds * 100; i++, fixture->now += 10) {
        size_t slot = 0;
        for (size_t j = 0; j < 1000; j++) {
            if (flights[j].tries.count && flights[j].until <= fixture->now) {
                uint8_t number = flights[j].tries.tried[0].ip[3];
                count_answer(fixture, counts, number, fixture->now - flights[j].since,
                             broken == ONLY_NEAR
                                 ? number == NEAR
                                 : broken &&
                                       hm_random_below(&fixture->balance.random, broken) == 0);
                ended(fixture, &flights[j].tries, HM_BALANCE_ANSWERED);
                flights[j].tries.count = 0;
            }
            if (flights[j].until <= fixture->now) {
                slot = j;
            }
        }
        struct hm_table_endpoint chosen;
        flights[slot].tries = (struct hm_balance_tries){0};
        assert_int_equal(choose(fixture, &flights[slot].tries, &chosen), HM_OK);
        hits += chosen.addr.ip[3] == NEAR;
        flights[slot].since = fixture->now;
        flights[slot].until = fixture->now + (chosen.addr.ip[3] == NEAR ? near_ms : far_ms);
    }
    for (size_t i = 0; i < 1000; i++) {
        if (flights[i].tries.count) {
            ended(fixture, &flights[i].tries, HM_BALANCE_ANSWERED);
            flights[i].tries.count = 0;
        }
        flights[i].until = 0;
    }
    return (int)(hits / seconds);
}

static int near_share(struct fixture *fixture, struct hm_endpoint_counts *counts, hm_ms near_ms,
                      unsigned seconds, uint64_t broken)
{
    return share_of_near(fixture, counts, near_ms, 50, seconds, broken);
}

TEST(requests_leave_a_region_that_is_slow, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_endpoint_counts *counts = calloc(1, sizeof *counts);
    offer_located_endpoints(fixture, counts);
    assert_in_range(near_share(fixture, counts, 20, 5, 0), 95, 100);
    assert_in_range(near_share(fixture, counts, 1000, 30, 0), 0, 3);
    (void)near_share(fixture, counts, 20, 60, 0);
    assert_in_range(near_share(fixture, counts, 20, 5, 0), 95, 100);
    free(counts);
}

TEST(a_page_that_fails_everywhere_marks_no_backend_down, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_endpoint_counts *counts = calloc(1, sizeof *counts);
    for (uint64_t broken = 5; broken <= 50; broken += 15) {
        offer_located_endpoints(fixture, counts);
        for (uint8_t i = 1; i <= 3; i++) { /* all are known to be well */
            for (int j = 0; j < 20; j++) {
                count_answer(fixture, counts, i, 20, false);
            }
        }
        assert_in_range(near_share(fixture, counts, 20, 60, broken), 90, 100);
    }
    for (int i = 0; i < 64; i++) { /* one that fails alone */
        count_answer(fixture, counts, NEAR, 20, true);
    }
    assert_in_range(near_share(fixture, counts, 20, 1, 0), 0, 30); /* the others are busy */
    free(counts);
}

/* Errors are fast. If pages are slow, a failing instance must not attract all clients. */
TEST(a_backend_that_fails_fast_attracts_no_requests, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_endpoint_counts *counts = calloc(1, sizeof *counts);
    offer_located_endpoints(fixture, counts);
    for (hm_ms far = 50; far <= 5000; far *= 10) {
        (void)share_of_near(fixture, counts, far, far, 20, 0);
        assert_in_range(share_of_near(fixture, counts, 1, far, 60, ONLY_NEAR), 0, 5);
        (void)share_of_near(fixture, counts, far, far, 60, 0); /* it is well again */
        assert_in_range(share_of_near(fixture, counts, far, far, 10, 0), 25, 65);
    }
    free(counts);
}

TEST(large_services_are_sampled, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_balance_tries tries = {0};
    struct hm_table_endpoint chosen;
    unsigned sum = 0;
    offer(fixture, 200, 0);
    fixture->target.router =
        (struct hm_router){.dataset = "", .counts = calloc(1, sizeof(struct hm_endpoint_counts))};
    for (int i = 0; i < 100; i++) {
        tries = (struct hm_balance_tries){0};
        assert_int_equal(choose(fixture, &tries, &chosen), HM_OK);
        assert_int_equal(fixture->balance.score_count, HM_SCORES_MAX);
        sum += chosen.addr.ip[3];
    }
    assert_in_range(sum / 100, 80, 120);
    free(fixture->target.router.counts);
}
