/* A balancer with a routing table, for the service `web`. */
#pragma once

#include "ngx_hivemind/routing/load_balancer.h"
#include "tests/unit/nginx/ngx_table.h"

#include <stdlib.h>

#define TIMEOUT     10000u
#define CHOICES_MAX 1000000u

struct fixture {
    struct hm_table table;
    struct hm_writer writer;
    struct hm_failure_cache known;
    struct hm_balance balance;
    struct hm_balance_target target;
    hm_ms now;
    unsigned choices; /* counts choices; too many fail the test */
};

/* Resets the balancer to a worker with no history. */
static inline void start_anew(struct fixture *fixture, uint64_t seed)
{
    fixture->known = (struct hm_failure_cache){0};
    hm_balance_init(&fixture->balance, &fixture->known, seed);
}

static inline int set_up(void **state)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);
    assert_int_equal(hm_table_create(&fixture->table), HM_OK);
    assert_int_equal(hm_writer_open(&fixture->writer, &fixture->table), HM_OK);
    start_anew(fixture, 7);
    fixture->target = (struct hm_balance_target){
        .service = hm_name_of("web"), .max_fails = 1, .fail_timeout = TIMEOUT};
    fixture->now = 1000000;
    *state = fixture;
    return 0;
}

static inline int tear_down(void **state)
{
    struct fixture *fixture = *state;
    hm_writer_close(&fixture->writer);
    hm_table_close(&fixture->table);
    free(fixture);
    return 0;
}

/* Offers passing endpoints from 10.0.0.1 on, and suspects from 10.0.1.1 on. */
static inline void offer(struct fixture *fixture, unsigned passing, unsigned suspects)
{
    struct hm_route_draft draft = {0};
    for (unsigned i = 0; i < passing + suspects; i++) {
        unsigned number = i < passing ? i : i - passing;
        struct hm_table_endpoint endpoint = {
            .addr = {.family = 4,
                     .ip = {10, (uint8_t)(number >> 8), i >= passing, (uint8_t)number},
                     .port = 80},
            .weight = 1,
            .state = i < passing ? HM_TABLE_PASSING : HM_TABLE_SUSPECT};
        hm_route_draft_add(&draft, &endpoint, NULL, 0);
    }
    assert_int_equal(put_service(&fixture->writer, "web", &draft), HM_OK);
}

static inline enum hm_status choose(struct fixture *fixture, struct hm_balance_tries *tries,
                                    struct hm_table_endpoint *chosen)
{
    assert_true(fixture->choices++ < CHOICES_MAX);
    return hm_balance_choose(&fixture->balance, &fixture->table, &fixture->target, tries,
                             fixture->now, chosen);
}

static inline void ended(struct fixture *fixture, struct hm_balance_tries *tries,
                         enum hm_try_outcome end)
{
    hm_balance_ended(&fixture->balance, &fixture->target, tries, end, fixture->now);
}

/* Runs a request. Only endpoints numbered `alive` or higher respond, and suspects if `suspects`.
 * Returns the number of tries, negated if no endpoint responded. */
static inline int request(struct fixture *fixture, unsigned alive, bool suspects)
{
    struct hm_balance_tries tries = {0};
    struct hm_table_endpoint chosen;
    int count = 0;
    while (choose(fixture, &tries, &chosen) == HM_OK) {
        const uint8_t *ip = chosen.addr.ip;
        bool answers = ip[2] ? suspects : ((unsigned)ip[1] << 8 | ip[3]) >= alive;
        count++;
        ended(fixture, &tries, answers ? HM_BALANCE_ANSWERED : HM_BALANCE_FAILED);
        if (answers) {
            return count;
        }
    }
    return -count;
}

static inline int choices_of_first(struct fixture *fixture)
{
    int hits = 0;
    for (int i = 0; i < 100; i++) {
        struct hm_balance_tries tries = {0};
        struct hm_table_endpoint chosen;
        assert_int_equal(choose(fixture, &tries, &chosen), HM_OK);
        hits += chosen.addr.ip[3] == 0;
        if (chosen.addr.ip[3]) { /* requests to the first endpoint stay in flight */
            ended(fixture, &tries, HM_BALANCE_ANSWERED);
        }
    }
    return hits;
}

/* Makes the first of two endpoints fail once. */
static inline void fail_first(struct fixture *fixture)
{
    struct hm_table_endpoint chosen;
    struct hm_balance_tries tries;
    do {
        tries = (struct hm_balance_tries){0};
        assert_int_equal(choose(fixture, &tries, &chosen), HM_OK);
        ended(fixture, &tries, chosen.addr.ip[3] ? HM_BALANCE_ANSWERED : HM_BALANCE_FAILED);
    } while (chosen.addr.ip[3]);
}
