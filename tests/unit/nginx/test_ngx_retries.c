/* Tests where retries go, and how failures count toward max_fails. */
#include "tests/unit/nginx/balance_fixture.h"

TEST(the_last_successful_backend_is_tried_second, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    offer(fixture, 40, 0);
    while (request(fixture, 39, false) < 0) { /* the one live endpoint is found */
    }
    for (int i = 0; i < 100; i++) {
        assert_in_range(request(fixture, 39, false), 1, 2);
    }
}

TEST(the_requests_of_a_crashed_or_hung_endpoint_spread, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    for (int is_moving = 0; is_moving <= 1; is_moving++) {
        struct hm_balance_tries held[50] = {0};
        struct hm_table_endpoint chosen;
        unsigned hits[6] = {0};
        start_anew(fixture, 7);
        offer(fixture, 1, 0);
        HM_EACH(held, HM_COUNT(held), tries) {
            assert_int_equal(choose(fixture, tries, &chosen), HM_OK);
        }
        offer(fixture, 6, 0);
        fixture->now += is_moving ? 0 : 1000;
        assert_true(request(fixture, 1, false) > 0);
        HM_EACH(held, HM_COUNT(held), tries) {
            tries->is_moving = is_moving;
            ended(fixture, tries, HM_BALANCE_FAILED);
            assert_int_equal(choose(fixture, tries, &chosen), HM_OK);
            hits[chosen.addr.ip[3]]++;
        }
        for (size_t i = 1; i < HM_COUNT(hits); i++) {
            assert_in_range(hits[i], 5, 15);
        }
    }
}

TEST(fails_count_as_in_nginx, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    offer(fixture, 2, 0);
    fixture->target.max_fails = 2;
    fail_first(fixture);
    fixture->now += TIMEOUT; /* too long ago to count with the next one */
    fail_first(fixture);
    fail_first(fixture);
    assert_int_equal(choices_of_first(fixture), 0);
    fixture->now += TIMEOUT - 1;
    assert_int_equal(choices_of_first(fixture), 0);
    fixture->now += 1;
    assert_int_equal(choices_of_first(fixture), 1); /* one finds out, the others wait for it */
    fixture->target.max_fails = 0;
    assert_true(choices_of_first(fixture) > 1);
}

/* Starts a request on the first of two endpoints. */
static struct hm_balance_tries start_on_first(struct fixture *fixture)
{
    for (;;) {
        struct hm_balance_tries tries = {0};
        struct hm_table_endpoint chosen;
        assert_int_equal(choose(fixture, &tries, &chosen), HM_OK);
        if (chosen.addr.ip[3] == 0) {
            return tries;
        }
        ended(fixture, &tries, HM_BALANCE_ANSWERED);
    }
}

TEST(responses_do_not_reset_a_count_above_one, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    offer(fixture, 2, 0);
    for (uint32_t max_fails = 1; max_fails <= 3; max_fails++) {
        start_anew(fixture, 7);
        fixture->target.max_fails = max_fails;
        for (uint32_t i = 0; i < max_fails; i++) {
            struct hm_balance_tries earlier = start_on_first(fixture);
            fixture->now++;
            fail_first(fixture);
            ended(fixture, &earlier, HM_BALANCE_ANSWERED);
        }
        assert_int_equal(choices_of_first(fixture) > 0, max_fails == 1);
    }
    fixture->now += TIMEOUT;
    struct hm_balance_tries trial = start_on_first(fixture);
    ended(fixture, &trial, HM_BALANCE_ANSWERED);
    assert_true(choices_of_first(fixture) > 1);
}

TEST(occasional_failures_do_not_add_up, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    offer(fixture, 2, 0);
    fixture->target.max_fails = 3;
    for (int i = 0; i < 10; i++) {
        fixture->now += TIMEOUT * 2 / 3;
        fail_first(fixture);
    }
    assert_true(choices_of_first(fixture) > 1);
}

TEST(sticky_requests_neither_end_nor_prolong_a_mark, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    const struct hm_table_endpoint first = {.addr = {.family = 4, .ip = {10}, .port = 80}};
    offer(fixture, 2, 0);
    fixture->target.max_fails = 2;
    fixture->target.cookies[0] = hm_endpoint_cookie(&first);
    fail_first(fixture);
    fail_first(fixture);
    for (int i = 0; i < 2; i++) {
        struct hm_balance_tries tries = {0};
        struct hm_table_endpoint chosen;
        fixture->target.cookie_count = 1;
        assert_int_equal(choose(fixture, &tries, &chosen), HM_OK);
        assert_true(hm_addr_equal(&chosen.addr, &first.addr));
        ended(fixture, &tries, HM_BALANCE_ANSWERED);
        fixture->target.cookie_count = 0;
        assert_int_equal(choices_of_first(fixture), 0);
        fixture->now += TIMEOUT / 2;
    }
    assert_int_equal(choices_of_first(fixture), 1);
}

/* Returns true if a new request may wait for a connection. */
static bool connects(struct fixture *fixture)
{
    struct hm_table_endpoint chosen;
    return choose(fixture, &(struct hm_balance_tries){0}, &chosen) == HM_OK;
}

/* Offers the endpoints 10.0.0.0 and so on, with the states of `endpoints`. */
static void offer_states(struct fixture *fixture, struct hm_table_endpoint *endpoints, size_t count)
{
    struct hm_route_draft draft = {0};
    for (size_t i = 0; i < count; i++) {
        endpoints[i].addr = (struct hm_addr){.family = 4, .ip = {10, 0, 0, (uint8_t)i}, .port = 80};
        hm_route_draft_add(&draft, &endpoints[i], NULL, 0);
    }
    assert_int_equal(put_service(&fixture->writer, "web", &draft), HM_OK);
}

/* Starts a request whose connection to the first endpoint is neither accepted nor refused. */
static struct hm_balance_tries silence_first(struct fixture *fixture)
{
    struct hm_balance_tries slow = start_on_first(fixture);
    hm_balance_note_slow(&fixture->balance, &fixture->target, &slow, fixture->now);
    return slow;
}

TEST(sessions_wait_for_a_drained_endpoint_that_stalls, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_table_endpoint endpoints[] = {{.state = HM_TABLE_DRAINING, .is_unresponsive = true},
                                            {.state = HM_TABLE_PASSING}};
    offer_states(fixture, endpoints, 1);
    assert_false(connects(fixture)); /* a new client */
    fixture->target.cookies[0] = hm_endpoint_cookie(&endpoints[0]);
    fixture->target.cookie_count = 1;
    assert_true(connects(fixture));
    silence_first(fixture);
    assert_true(connects(fixture)); /* the probe */
    assert_true(connects(fixture));
    endpoints[0].is_unresponsive = false;
    offer_states(fixture, endpoints, 1);
    assert_true(connects(fixture)); /* only this nginx has found the connection slow */
    fixture->now += TIMEOUT / 2;
    assert_true(connects(fixture)); /* the probe */
    assert_false(connects(fixture));
    start_anew(fixture, 7);
    endpoints[0].is_unresponsive = true;
    offer_states(fixture, endpoints, 2);
    assert_int_equal(choices_of_first(fixture), 0);
}

TEST(requests_wait_for_the_connection_of_a_stalling_only_endpoint, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_table_endpoint states[] = {{.state = HM_TABLE_PASSING},
                                         {.state = HM_TABLE_SUSPECT},
                                         {.state = HM_TABLE_SUSPECT, .is_unresponsive = true},
                                         {.state = HM_TABLE_SUSPECT, .removed = true}};
    HM_EACH(states, HM_COUNT(states), only) {
        start_anew(fixture, 7);
        offer_states(fixture, only, 1);
        silence_first(fixture);
        assert_true(connects(fixture)); /* the probe */
        assert_int_equal(connects(fixture), !only->removed);
        fixture->now += 3000;
        assert_true(connects(fixture));
        assert_int_equal(connects(fixture), only->is_unresponsive);
    }
}

TEST(a_stalling_endpoint_is_preferred_to_a_failing_endpoint, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_table_endpoint chosen;
    struct hm_table_endpoint both[] = {{.state = HM_TABLE_SUSPECT, .is_unresponsive = true},
                                       {.state = HM_TABLE_SUSPECT, .failing = true}};
    offer_states(fixture, both, 2);
    assert_int_equal(choices_of_first(fixture), 100);
    struct hm_balance_tries slow = silence_first(fixture);
    fixture->now += 3000;
    assert_int_equal(choices_of_first(fixture), 100);
    ended(fixture, &slow, HM_BALANCE_REFUSED);
    fixture->target.wait_ms = TIMEOUT;
    assert_int_equal(choose(fixture, &slow, &chosen), HM_UNREACHABLE);
    fixture->target.wait_ms = 0;
    assert_int_equal(choose(fixture, &slow, &chosen), HM_OK);
    assert_true(chosen.failing);

    /* An endpoint whose check only times out may be busy with the clients of a dead host. */
    both[1].is_timed_out = true;
    offer_states(fixture, both, 2);
    assert_int_equal(choices_of_first(fixture), 0);

    /* A connection can be slow before the cluster suspects the host. */
    both[0] = (struct hm_table_endpoint){.state = HM_TABLE_PASSING};
    both[1].is_timed_out = false;
    start_anew(fixture, 7);
    offer_states(fixture, both, 2);
    silence_first(fixture);
    assert_int_equal(choices_of_first(fixture), 100);
    fixture->now += 3000;
    assert_int_equal(choices_of_first(fixture), 0);
}

TEST(a_silent_endpoint_is_no_reason_to_leave_a_marked_endpoint, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_table_endpoint both[] = {{.state = HM_TABLE_PASSING},
                                       {.state = HM_TABLE_SUSPECT, .is_unresponsive = true}};
    struct hm_table_endpoint chosen;
    struct hm_balance_tries slow = {0};
    offer_states(fixture, both, 2);
    assert_true(
        hm_balance_has_passing(&fixture->balance, &fixture->table, fixture->target, fixture->now));
    silence_first(fixture);
    assert_int_equal(choose(fixture, &slow, &chosen), HM_OK);
    hm_balance_note_slow(&fixture->balance, &fixture->target, &slow, fixture->now);
    assert_false(
        hm_balance_has_passing(&fixture->balance, &fixture->table, fixture->target, fixture->now));
}
