/* Tests which endpoints a request gets with tags, traffic splits, hash keys and backups. */
#include "core/base/hash.h"
#include "ngx_hivemind/routing/load_balancer.h"
#include "tests/unit/nginx/ngx_table.h"

#include <math.h>
#include <stdlib.h>

#define ENDPOINTS_MAX 1001u
#define NOBODY        ENDPOINTS_MAX
#define REQUESTS      10000u

/* Endpoint N has the address 10.0.0.0 + N. */
struct fixture {
    struct hm_table table;
    struct hm_writer writer;
    struct hm_failure_cache known;
    struct hm_balance balance;
    struct hm_balance_target target;
    struct hm_table_endpoint endpoints[ENDPOINTS_MAX];
    uint64_t tags[ENDPOINTS_MAX];
    uint32_t count;
    struct hm_pool_share shares[3];
    uint32_t share_count;
    hm_ms now;
    unsigned hits[ENDPOINTS_MAX + 1];
};

static int set_up(void **state)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);
    assert_int_equal(hm_table_create(&fixture->table), HM_OK);
    assert_int_equal(hm_writer_open(&fixture->writer, &fixture->table), HM_OK);
    hm_balance_init(&fixture->balance, &fixture->known, 1);
    fixture->target = (struct hm_balance_target){
        .service = hm_name_of("web"), .max_fails = 1, .fail_timeout = 10000};
    fixture->now = 1000;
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

static uint64_t pool_of(const char *tag)
{
    return hm_pool_of_tag(hm_bytes_of_text(tag));
}

static void add_endpoints(struct fixture *fixture, uint32_t count, const char *tag)
{
    for (; count > 0; count--) {
        uint32_t number = fixture->count++;
        fixture->tags[number] = pool_of(tag);
        fixture->endpoints[number] = (struct hm_table_endpoint){
            .addr = {.family = 4,
                     .ip = {10, 0, (uint8_t)(number >> 8), (uint8_t)number},
                     .port = 80},
            .weight = 100,
            .host = hm_name_of("host")};
        fixture->endpoints[number].addr.port += (uint16_t)number; /* for distinct cookies */
    }
}

static void add_share(struct fixture *fixture, const char *tag, uint32_t percent)
{
    fixture->shares[fixture->share_count++] = (struct hm_pool_share){pool_of(tag), percent};
}

static void fail_check(struct fixture *fixture, uint32_t number)
{
    fixture->endpoints[number].state = HM_TABLE_SUSPECT;
    fixture->endpoints[number].failing = true;
}

static void publish(struct fixture *fixture)
{
    struct hm_route_draft draft = {.shares = fixture->shares, .share_count = fixture->share_count};
    for (uint32_t i = 0; i < fixture->count; i++) {
        hm_route_draft_add(&draft, &fixture->endpoints[i], &fixture->tags[i], 1);
    }
    assert_int_equal(put_service(&fixture->writer, "web", &draft), HM_OK);
}

/* Makes one attempt, and returns the number of its endpoint, or NOBODY. */
static uint32_t attempt(struct fixture *fixture, struct hm_balance_tries *tries,
                        enum hm_try_outcome end)
{
    struct hm_table_endpoint chosen;
    if (hm_balance_choose(&fixture->balance, &fixture->table, &fixture->target, tries, fixture->now,
                          &chosen) != HM_OK) {
        return NOBODY;
    }
    hm_balance_ended(&fixture->balance, &fixture->target, tries, end, fixture->now);
    return (uint32_t)chosen.addr.ip[2] << 8 | chosen.addr.ip[3];
}

static uint32_t request(struct fixture *fixture)
{
    return attempt(fixture, &(struct hm_balance_tries){0}, HM_BALANCE_ANSWERED);
}

static uint32_t request_key(struct fixture *fixture, uint32_t key)
{
    fixture->target.hash_key = hm_hash(key, (struct hm_bytes){0});
    return request(fixture);
}

/* Publishes the service, and counts the endpoints of REQUESTS requests. */
static void send_requests(struct fixture *fixture)
{
    publish(fixture);
    memset(fixture->hits, 0, sizeof fixture->hits);
    for (unsigned i = 0; i < REQUESTS; i++) {
        fixture->hits[request(fixture)]++;
    }
}

/* The endpoints from `first` to `last` got this percentage: exactly for 0 and 100. */
#define assert_percent(fixture, first, last, percent)                                         \
    do {                                                                                      \
        unsigned margin_ = (percent) % 100 ? REQUESTS / 50 : 0;                               \
        assert_in_range(HM_SUM((fixture)->hits + (first), (last) + 1 - (first), hits, *hits), \
                        (percent) * REQUESTS / 100 - margin_,                                 \
                        (percent) * REQUESTS / 100 + margin_);                                \
    } while (0)

static void stick_to(struct fixture *fixture, uint32_t number)
{
    fixture->target.cookies[0] = hm_endpoint_cookie(&fixture->endpoints[number]);
    fixture->target.cookie_count = 1;
}

TEST(shares_do_not_depend_on_the_number_of_instances, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    add_endpoints(fixture, 2, "v1");
    add_endpoints(fixture, 7, "v2");
    add_endpoints(fixture, 1, "v3");
    fixture->endpoints[1].weight = 200;
    add_share(fixture, "v2", 10);
    add_share(fixture, "v1", 90);
    send_requests(fixture);
    assert_percent(fixture, 0, 0, 30);
    assert_percent(fixture, 1, 1, 60);
    assert_percent(fixture, 2, 8, 10);
    assert_percent(fixture, 9, 9, 0);
}

TEST(a_lost_share_never_goes_to_unlisted_instances, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    static const char *const tags[] = {"old", "a", "b", "unlisted"};
    HM_EACH(tags, HM_COUNT(tags), tag) {
        add_endpoints(fixture, 1, *tag);
    }
    add_share(fixture, "old", 0);
    add_share(fixture, "a", 80);
    add_share(fixture, "b", 20);
    send_requests(fixture);
    assert_percent(fixture, 1, 2, 100);
    fail_check(fixture, 1);
    send_requests(fixture);
    assert_percent(fixture, 2, 2, 100);
    fixture->endpoints[2].state = HM_TABLE_DRAINING;
    send_requests(fixture);
    assert_percent(fixture, 0, 0, 100);
    fixture->endpoints[0].state = HM_TABLE_DRAINING;
    send_requests(fixture);
    assert_percent(fixture, 1, 1, 100); /* a failing instance is the last resort */
    fixture->endpoints[1].state = HM_TABLE_DRAINING;
    send_requests(fixture);
    assert_percent(fixture, NOBODY, NOBODY, 100);
}

TEST(a_lost_share_is_divided_in_proportion, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    add_endpoints(fixture, 1, "a");
    add_endpoints(fixture, 1, "b");
    add_share(fixture, "a", 30);
    add_share(fixture, "gone", 60);
    add_share(fixture, "b", 10);
    send_requests(fixture);
    assert_percent(fixture, 0, 0, 75);
    assert_percent(fixture, 0, 1, 100);
}

TEST(retries_follow_the_split, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    add_endpoints(fixture, 1, "unlisted");
    publish(fixture);
    assert_int_equal(request(fixture), 0); /* the last responder */
    add_endpoints(fixture, 1, "old");
    add_endpoints(fixture, 1, "new");
    add_share(fixture, "old", 0);
    add_share(fixture, "new", 100);
    publish(fixture);
    struct hm_balance_tries tries = {0};
    assert_int_equal(attempt(fixture, &tries, HM_BALANCE_REFUSED), 2);
    assert_false(tries.has_untried); /* an error page of "new" would go to the client */
    assert_int_equal(attempt(fixture, &tries, HM_BALANCE_REFUSED), 1);
    assert_false(tries.has_untried);
    assert_int_equal(attempt(fixture, &tries, HM_BALANCE_REFUSED), NOBODY);
}

TEST(a_session_stays_unless_its_share_is_zero, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    add_endpoints(fixture, 2, "v1");
    add_endpoints(fixture, 1, "v2");
    add_endpoints(fixture, 1, "unlisted");
    add_share(fixture, "v1", 1);
    add_share(fixture, "v2", 99);
    stick_to(fixture, 0);
    fixture->endpoints[0].state = HM_TABLE_DRAINING;
    send_requests(fixture);
    assert_percent(fixture, 0, 0, 100);
    fixture->endpoints[0].state = HM_TABLE_PASSING;
    fixture->shares[0].percent = 0;
    send_requests(fixture);
    assert_percent(fixture, 2, 2, 100);
    fail_check(fixture, 2); /* sessions stay while v1 replaces v2 */
    send_requests(fixture);
    assert_percent(fixture, 0, 0, 100);
    stick_to(fixture, 3);
    send_requests(fixture);
    assert_percent(fixture, 3, 3, 0);
}

TEST(a_tag_overrides_the_split_and_the_session_but_not_health, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    add_endpoints(fixture, 1, "v1");
    add_endpoints(fixture, 2, "preview");
    add_share(fixture, "v1", 100);
    stick_to(fixture, 0);
    fixture->target.tag = pool_of("preview");
    send_requests(fixture);
    assert_percent(fixture, 1, 2, 100);
    fixture->endpoints[1].state = HM_TABLE_DRAINING;
    fixture->endpoints[2].state = HM_TABLE_SUSPECT; /* only its host is suspected */
    send_requests(fixture);
    assert_percent(fixture, 2, 2, 100);
    fail_check(fixture, 2);
    send_requests(fixture);
    assert_percent(fixture, NOBODY, NOBODY, 100);
    fail_check(fixture, 0); /* now the check itself may be wrong */
    send_requests(fixture);
    assert_percent(fixture, 2, 2, 100);
}

TEST(an_unknown_tag_does_not_wait, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    static const struct hm_failure_cache untouched;
    struct hm_balance_tries tries = {0};
    add_endpoints(fixture, 1, "v1");
    publish(fixture);
    fixture->target.wait_ms = 10000;
    fixture->target.tag = pool_of("V1");
    assert_int_equal(attempt(fixture, &tries, HM_BALANCE_ANSWERED), NOBODY);
    assert_false(hm_balance_should_wait(&fixture->balance, &fixture->target, &tries, 1000));
    assert_memory_equal(&fixture->known, &untouched, sizeof untouched);
}

TEST(a_site_limits_every_tag, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    static const uint32_t sites[] = {7, 9};
    add_endpoints(fixture, 30, "v1");
    add_endpoints(fixture, 2, "v2");
    for (uint32_t i = 0; i < fixture->count; i++) {
        bool is_wanted = i == 0 || i == 30;
        fixture->endpoints[i].sites = (struct hm_bytes){(const uint8_t *)&sites[!is_wanted], 4};
    }
    fixture->endpoints[1].sites.size = 0; /* serves every site */
    fixture->target.site = sites[0];
    add_share(fixture, "v1", 80);
    add_share(fixture, "v2", 20);
    send_requests(fixture);
    assert_percent(fixture, 0, 0, 40);
    assert_percent(fixture, 1, 1, 40);
    assert_percent(fixture, 30, 30, 20);
    assert_int_equal(fixture->hits[0] + fixture->hits[1] + fixture->hits[30], REQUESTS);
}

TEST(a_backup_is_used_only_while_no_other_instance_works, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    add_endpoints(fixture, 3, "v1");
    fixture->endpoints[1].is_backup = fixture->endpoints[2].is_backup = true;
    stick_to(fixture, 2);
    send_requests(fixture);
    assert_percent(fixture, 0, 0, 100);
    fail_check(fixture, 0);
    send_requests(fixture);
    assert_percent(fixture, 2, 2, 100);
    fixture->target.cookie_count = 0;
    send_requests(fixture);
    assert_percent(fixture, 1, 1, 50);
    assert_percent(fixture, 0, 0, 0);

    fixture->endpoints[0].state = HM_TABLE_PASSING;
    fixture->endpoints[0].failing = false;
    fixture->target.max_fails = 0; /* a backup that responded last does not attract retries */
    add_endpoints(fixture, 1, "v1");
    publish(fixture);
    struct hm_balance_tries tries = {0};
    uint32_t first = attempt(fixture, &tries, HM_BALANCE_REFUSED);
    assert_int_equal(first + attempt(fixture, &tries, HM_BALANCE_REFUSED), 0 + 3);
    assert_in_range(attempt(fixture, &tries, HM_BALANCE_ANSWERED), 1, 2);
}

/* Sends a request whose tries all end with `end`. Returns the set of its endpoints, as bits. */
static unsigned fail_request(struct fixture *fixture, enum hm_try_outcome end)
{
    struct hm_balance_tries tries = {0};
    unsigned tried = 0;
    for (uint32_t number; (number = attempt(fixture, &tries, end)) != NOBODY;) {
        tried |= 1u << number;
    }
    return tried;
}

TEST(only_repeated_failures_activate_a_backup, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    add_endpoints(fixture, 2, "v1");
    fixture->endpoints[1].is_backup = true;
    publish(fixture);
    for (uint32_t max_fails = 1; max_fails <= 5; max_fails++) {
        uint32_t limit = max_fails < 3 ? 3 : max_fails;
        fixture->target.max_fails = max_fails;
        memset(&fixture->known, 0, sizeof fixture->known);
        for (uint32_t streak = 1; streak <= limit; streak++) {
            fixture->now++;
            for (uint32_t i = 0; i < streak; i++) {
                struct hm_balance_tries tries = {0};
                assert_int_equal(attempt(fixture, &tries, HM_BALANCE_FAILED), 0);
                assert_int_equal(attempt(fixture, &tries, HM_BALANCE_ANSWERED), 1);
            }
            assert_int_equal(request(fixture), streak == limit);
        }
    }
}

TEST(a_broken_page_does_not_change_the_shares, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    add_endpoints(fixture, 2, "v1");
    add_endpoints(fixture, 1, "v2");
    add_share(fixture, "v1", 90);
    add_share(fixture, "v2", 10);
    publish(fixture);
    fixture->target.tag = pool_of("v1");
    assert_int_equal(fail_request(fixture, HM_BALANCE_FAILED), 1 | 2);
    fixture->target.tag = 0;
    send_requests(fixture);
    assert_percent(fixture, 0, 0, 45);
    assert_percent(fixture, 2, 2, 10);
}

TEST(only_connection_failures_activate_a_zero_share, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    add_endpoints(fixture, 1, "live");
    add_endpoints(fixture, 3, "old");
    fixture->endpoints[2].is_backup = true;
    fail_check(fixture, 3);
    add_share(fixture, "live", 100);
    add_share(fixture, "old", 0);
    publish(fixture);
    for (uint32_t max_fails = 0; max_fails <= 2; max_fails++) {
        fixture->target.max_fails = max_fails;
        memset(&fixture->known, 0, sizeof fixture->known);
        for (uint32_t session = 0; session < fixture->count; session++) {
            stick_to(fixture, session);
            assert_int_equal(fail_request(fixture, HM_BALANCE_FAILED), 1);
            assert_int_equal(fail_request(fixture, HM_BALANCE_HANDSHAKE_FAILED), 1);
        }
        assert_int_equal(fail_request(fixture, HM_BALANCE_REFUSED), 1 | 2 | 4);
    }
}

TEST(one_reachable_instance_keeps_a_zero_share_inactive, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_balance_tries tries = {0};
    add_endpoints(fixture, 2, "live");
    add_endpoints(fixture, 1, "old");
    add_share(fixture, "live", 100);
    add_share(fixture, "old", 0);
    publish(fixture);
    uint32_t reachable = attempt(fixture, &tries, HM_BALANCE_FAILED);
    assert_int_equal(attempt(fixture, &tries, HM_BALANCE_REFUSED), 1 - reachable);
    assert_int_equal(attempt(fixture, &tries, HM_BALANCE_ANSWERED), NOBODY);
    assert_int_equal(request(fixture), reachable);
}

TEST(a_service_cannot_mark_the_instances_of_another_service, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_route_draft draft = {0};
    add_endpoints(fixture, 2, "v1");
    hm_route_draft_add(&draft, &fixture->endpoints[0], NULL, 0);
    assert_int_equal(put_service(&fixture->writer, "shop", &draft), HM_OK);
    publish(fixture);
    fixture->target.service = hm_name_of("shop");
    assert_int_equal(fail_request(fixture, HM_BALANCE_REFUSED), 1);
    fixture->target.service = hm_name_of("web");
    send_requests(fixture);
    assert_percent(fixture, 0, 0, 50);

    const struct hm_addr *own = &fixture->endpoints[0].addr, *victim = &fixture->endpoints[1].addr;
    uint64_t colliding_service = 1 ^ hm_hash_addr(own) ^ hm_hash_addr(victim);
    assert_non_null(hm_failure_cache_endpoint(&fixture->known, colliding_service, own, true));
    assert_null(hm_failure_cache_endpoint(&fixture->known, 1, victim, false));
}

TEST(keys_follow_the_weights, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    add_endpoints(fixture, 3, "v1");
    fixture->endpoints[1].weight = 200;
    fixture->endpoints[2].weight = 700;
    publish(fixture);
    for (uint32_t key = 0; key < REQUESTS; key++) {
        fixture->hits[request_key(fixture, key)]++;
    }
    assert_percent(fixture, 0, 0, 10);
    assert_percent(fixture, 1, 1, 20);
    assert_percent(fixture, 2, 2, 70);
}

TEST(a_new_instance_takes_only_its_own_keys, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    static uint32_t owners[4 * REQUESTS];
    for (uint32_t count = 10; count <= 1000; count *= 10) {
        unsigned moved = 0, expected = HM_COUNT(owners) / (count + 1);
        fixture->count = 0;
        add_endpoints(fixture, count, "v1");
        publish(fixture);
        memset(fixture->hits, 0, sizeof fixture->hits);
        for (uint32_t key = 0; key < HM_COUNT(owners); key++) {
            fixture->hits[owners[key] = request_key(fixture, key)]++;
        }
        HM_EACH(fixture->hits, count, hits) {
            assert_true(fabs((double)*hits - expected) < 0.2 * expected + 4 * sqrt(expected));
        }
        add_endpoints(fixture, 1, "v1");
        publish(fixture);
        hm_balance_init(&fixture->balance, &fixture->known, count); /* another nginx */
        for (uint32_t key = 0; key < HM_COUNT(owners); key++) {
            uint32_t owner = request_key(fixture, key);
            assert_true(owner == owners[key] || owner == count);
            moved += owner == count;
        }
        assert_in_range(moved, expected / 2, expected * 3 / 2);
    }
}

TEST(a_key_stays_within_its_share_and_fails_over_consistently, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    static uint32_t owners[REQUESTS];
    add_endpoints(fixture, 3, "v1");
    add_endpoints(fixture, 3, "v2");
    add_share(fixture, "v1", 90);
    add_share(fixture, "v2", 10);
    publish(fixture);
    for (uint32_t key = 0; key < REQUESTS; key++) {
        fixture->hits[owners[key] = request_key(fixture, key)]++;
    }
    assert_percent(fixture, 3, 5, 10);
    fixture->shares[0].percent = fixture->shares[1].percent = 50;
    publish(fixture);
    for (uint32_t key = 0; key < REQUESTS; key++) { /* keys move only from v1 to v2 */
        uint32_t owner = request_key(fixture, key);
        assert_true(owner == owners[key] || (owners[key] < 3 && owner >= 3));
    }
    fixture->target.max_fails = 0;
    for (uint32_t key = 0; key < 20; key++) { /* a retry goes where the key moves after a failure */
        struct hm_balance_tries tries = {0};
        uint32_t first = request_key(fixture, key);
        assert_int_equal(attempt(fixture, &tries, HM_BALANCE_REFUSED), first);
        uint32_t second = attempt(fixture, &tries, HM_BALANCE_ANSWERED);
        fixture->endpoints[first].state = HM_TABLE_DRAINING;
        publish(fixture);
        assert_int_equal(request(fixture), second);
        fixture->endpoints[first].state = HM_TABLE_PASSING;
        publish(fixture);
    }
}

/* Keys must not move when nginx is upgraded. */
TEST(the_owners_of_keys_are_stable, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    uint64_t digest = 0;
    add_endpoints(fixture, 200, "v1");
    add_endpoints(fixture, 5, "v2");
    add_share(fixture, "v1", 50);
    add_share(fixture, "v2", 50);
    publish(fixture);
    for (uint32_t key = 0; key < 1000; key++) {
        digest = digest * 31 + request_key(fixture, key);
    }
    assert_int_equal(digest, 0xfcfc4df289ef8c67u);
}
