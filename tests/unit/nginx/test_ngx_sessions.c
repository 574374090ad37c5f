/* Tests when a session stays on its endpoint: with a sticky cookie, and with close=failing. */
#include "core/base/hash.h"
#include "ngx_hivemind/routing/load_balancer.h"
#include "tests/unit/nginx/ngx_table.h"

#include <stdlib.h>

#define SITE 7u

/* Service "web" has one endpoint, which serves SITE, is draining, and fails its check. */
struct fixture {
    struct hm_table table;
    struct hm_writer writer;
    struct hm_failure_cache known;
    struct hm_balance balance;
    struct hm_balance_target target;
    struct hm_table_endpoint endpoint;
};

static int set_up(void **state)
{
    static const uint32_t site = SITE;
    struct fixture *fixture = calloc(1, sizeof *fixture);
    struct hm_route_draft draft = {0};
    assert_int_equal(hm_table_create(&fixture->table), HM_OK);
    assert_int_equal(hm_writer_open(&fixture->writer, &fixture->table), HM_OK);
    hm_balance_init(&fixture->balance, &fixture->known, 1);
    fixture->target.service = hm_name_of("web");
    fixture->endpoint = (struct hm_table_endpoint){.addr = {.family = 4, .ip = {10}, .port = 80},
                                                   .state = HM_TABLE_DRAINING,
                                                   .failing = true,
                                                   .sites = {(const uint8_t *)&site, sizeof site}};
    hm_route_draft_add(&draft, &fixture->endpoint, NULL, 0);
    assert_int_equal(put_service(&fixture->writer, "web", &draft), HM_OK);
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    hm_writer_close(&fixture->writer);
    hm_table_close(&fixture->table);
    free(fixture);
    return 0;
}

TEST(no_cookie_selects_a_failing_backend, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_balance_tries tries = {0};
    fixture->target.cookie_count = 1;
    fixture->target.cookies[0] = hm_endpoint_cookie(&fixture->endpoint);
    assert_false(
        hm_balance_has_more(&fixture->balance, &fixture->table, &fixture->target, &tries, 1));
}

/* Returns true if the request of the fixture's session goes to the session's endpoint. */
static bool stays(struct fixture *fixture, hm_ms now)
{
    struct hm_table_endpoint chosen;
    assert_int_equal(hm_balance_choose(&fixture->balance, &fixture->table, &fixture->target,
                                       &(struct hm_balance_tries){0}, now, &chosen),
                     HM_OK);
    return hm_addr_equal(&chosen.addr, &fixture->endpoint.addr);
}

static void offer_with_sibling(struct fixture *fixture)
{
    struct hm_route_draft draft = {0};
    hm_route_draft_add(&draft, &fixture->endpoint, NULL, 0);
    hm_route_draft_add(&draft,
                       &(struct hm_table_endpoint){.addr = {.family = 4, .ip = {11}, .port = 80}},
                       NULL, 0);
    assert_int_equal(put_service(&fixture->writer, "web", &draft), HM_OK);
}

TEST(sessions_stay_on_a_timed_out_endpoint_only_while_it_is_busy, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    const struct hm_name *web = &fixture->target.service;
    hm_ms now = 1000000;
    fixture->endpoint.state = HM_TABLE_SUSPECT;
    fixture->endpoint.is_timed_out = true;
    fixture->target.cookie_count = 1;
    fixture->target.cookies[0] = hm_endpoint_cookie(&fixture->endpoint);
    fixture->balance.counts = calloc(1, sizeof *fixture->balance.counts);
    offer_with_sibling(fixture);
    assert_false(stays(fixture, now));
    struct hm_counter_slot *slot = hm_endpoint_counts_find(
        fixture->balance.counts, web, hm_hash_name_nocase(web), &fixture->endpoint.addr, now);
    slot->responded_at = now;
    assert_false(stays(fixture, now)); /* only the pages that do not hang respond */
    slot->queued_at = now;
    assert_true(stays(fixture, now + 999));
    assert_false(stays(fixture, now + 1000)); /* the application hangs */
    now += 10000;
    for (int second = 0; second < 70; second++, now += 1000) {
        slot->responded_at = slot->queued_at = now;
        assert_int_equal(stays(fixture, now), second < 60);
    }
    now += 10000;
    slot->responded_at = slot->queued_at = now;
    assert_true(stays(fixture, now));
    fixture->endpoint.is_timed_out = false; /* the check reports an error */
    offer_with_sibling(fixture);
    assert_false(stays(fixture, now));
    free(fixture->balance.counts);
}

TEST(sessions_stay_on_a_busy_endpoint_of_a_requested_tag, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    const struct hm_name *web = &fixture->target.service;
    const struct hm_table_endpoint sibling = {.addr = {.family = 4, .ip = {11}, .port = 80}};
    const hm_ms now = 1000000;
    struct hm_route_draft draft = {0};
    fixture->endpoint.state = HM_TABLE_SUSPECT;
    fixture->endpoint.is_timed_out = true;
    fixture->target.tag = hm_pool_of_tag(hm_bytes_of_text("blue"));
    fixture->target.cookie_count = 1;
    fixture->target.cookies[0] = hm_endpoint_cookie(&fixture->endpoint);
    fixture->balance.counts = calloc(1, sizeof *fixture->balance.counts);
    hm_route_draft_add(&draft, &fixture->endpoint, &fixture->target.tag, 1);
    hm_route_draft_add(&draft, &sibling, NULL, 0);
    assert_int_equal(put_service(&fixture->writer, "web", &draft), HM_OK);
    struct hm_counter_slot *slot = hm_endpoint_counts_find(
        fixture->balance.counts, web, hm_hash_name_nocase(web), &fixture->endpoint.addr, now);
    slot->responded_at = slot->queued_at = now;
    assert_true(stays(fixture, now));
    const struct hm_balance_tries none = {0};
    assert_false(hm_balance_has_more(&fixture->balance, &fixture->table, &fixture->target, &none,
                                     now + 1000)); /* the application hangs */
    fixture->target.cookie_count = 0;
    assert_false(
        hm_balance_has_more(&fixture->balance, &fixture->table, &fixture->target, &none, now));
    free(fixture->balance.counts);
}

TEST(a_service_that_lost_its_site_is_removed, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    for (fixture->target.site = SITE; fixture->target.site <= SITE + 1; fixture->target.site++) {
        assert_int_equal(
            hm_balance_status(&fixture->table, &fixture->target, &fixture->endpoint.addr),
            fixture->target.site == SITE ? HM_BALANCE_FAILING : HM_BALANCE_GONE);
    }
}

TEST(removed_endpoints_are_recognized, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_route_draft draft = {0};
    for (unsigned i = 0; i < 600; i++) {
        unsigned n = i * 7 % 600; /* in any order */
        struct hm_table_endpoint endpoint = {
            .addr = {.family = 4, .ip = {10, 0, (uint8_t)(n >> 8), (uint8_t)n}, .port = 80},
            .state = (enum hm_table_state)(n % HM_TABLE_STATES),
            .removed = n % 10 == 1};
        hm_route_draft_add(&draft, &endpoint, NULL, 0);
    }
    assert_int_equal(put_service(&fixture->writer, "web", &draft), HM_OK);
    for (unsigned n = 0; n < 700; n++) {
        struct hm_addr addr = {
            .family = 4, .ip = {10, 0, (uint8_t)(n >> 8), (uint8_t)n}, .port = 80};
        unsigned unbraked =
            n % HM_TABLE_STATES == HM_TABLE_SUSPECT ? HM_BALANCE_SUSPECT : HM_BALANCE_USABLE;
        unsigned expected_standing = n % 10 == 1 ? HM_BALANCE_BRAKED : unbraked;
        assert_int_equal(hm_balance_status(&fixture->table, &fixture->target, &addr),
                         n >= 600 ? HM_BALANCE_GONE : expected_standing);
    }
}
