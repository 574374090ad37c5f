/* Tests the log client: the order and timing of its calls, and its sessions. */
#include "core/log/client_calls.h"
#include "tests/unit/test.h"

#include <stdint.h>

#define AGE_MS (20u * 60u * 1000u) /* age at which a session gets no new requests */

static struct hm_call *add_due(struct hm_calls *client, hm_ms at, hm_ms deadline)
{
    struct hm_call *call = hm_calls_add(client, 0, 0, deadline);
    hm_calls_try_at(client, call, at);
    return call;
}

TEST(test_each_call_is_tried_once_per_round)
{
    struct hm_calls client = {0};
    assert_int_equal(hm_calls_deadline(&client), HM_NEVER);
    struct hm_call *first = add_due(&client, 10, HM_NEVER);
    struct hm_call *late = add_due(&client, 50, 30);
    struct hm_call *last = add_due(&client, 10, HM_NEVER);
    assert_int_equal(hm_calls_deadline(&client), 10);
    assert_null(hm_calls_output(&client, 9));
    /* Still due, but not returned again in this round. */
    assert_ptr_equal(hm_calls_output(&client, 10), first);
    assert_ptr_equal(hm_calls_output(&client, 10), last);
    hm_calls_try_at(&client, last, 40);
    assert_null(hm_calls_output(&client, 10));
    assert_int_equal(hm_calls_deadline(&client), 10);
    assert_ptr_equal(hm_calls_output(&client, 11), first);
    hm_calls_try_at(&client, first, HM_NEVER);
    assert_null(hm_calls_output(&client, 11));
    assert_int_equal(hm_calls_deadline(&client), 30);
    assert_ptr_equal(hm_calls_output(&client, 30), late);
    hm_calls_remove(&client, late->id);
    assert_null(hm_calls_output(&client, 30));
    assert_int_equal(hm_calls_deadline(&client), 40);
    hm_calls_try_sooner(&client, last, 60);
    assert_int_equal(last->retry_at, 40);
    hm_calls_try_sooner(&client, last, 35);
    assert_int_equal(hm_calls_deadline(&client), 35);
    hm_calls_fini(&client);
}

/* Handling one call may remove other calls and add new calls. */
TEST(test_calls_can_be_added_and_removed_within_a_round)
{
    struct hm_calls client = {0};
    uint64_t ids[6];
    for (size_t i = 0; i < 6; i++) {
        ids[i] = add_due(&client, 0, 100)->id;
    }
    assert_int_equal(hm_calls_output(&client, 0)->id, ids[0]);
    hm_calls_remove(&client, ids[0]);
    assert_int_equal(hm_calls_output(&client, 0)->id, ids[1]);
    hm_calls_try_at(&client, hm_calls_find(&client, ids[1]), 20);
    assert_int_equal(hm_calls_output(&client, 0)->id, ids[2]);
    hm_calls_remove(&client, ids[1]); /* the previous, the current and the next call */
    hm_calls_remove(&client, ids[2]);
    hm_calls_remove(&client, ids[3]);
    assert_int_equal(hm_calls_output(&client, 0)->id, ids[4]);
    hm_calls_try_at(&client, hm_calls_find(&client, ids[4]), 30);
    uint64_t added = add_due(&client, 0, 100)->id;
    assert_int_equal(hm_calls_output(&client, 0)->id, ids[5]);
    hm_calls_remove(&client, ids[5]);
    assert_int_equal(hm_calls_output(&client, 0)->id, added);
    hm_calls_remove(&client, added);
    assert_null(hm_calls_output(&client, 0));
    assert_null(
        hm_calls_output(&client, 0)); /* what was added was due: another round sees it gone */
    assert_int_equal(client.count, 1);
    assert_int_equal(hm_calls_deadline(&client), 30);
    assert_null(hm_calls_find(&client, ids[3]));
    hm_calls_fini(&client);
}

TEST(test_a_paused_call_delays_the_later_calls)
{
    struct hm_calls client = {0};
    struct hm_call *first = add_due(&client, 0, 1000);
    struct hm_call *second = add_due(&client, 0, 2000);
    struct hm_call *third = add_due(&client, 0, 3000);
    assert_ptr_equal(hm_calls_output(&client, 0), first);
    hm_calls_try_at(&client, first, 500);
    assert_ptr_equal(hm_calls_output(&client, 0), second);
    hm_calls_pause(&client, 20);
    assert_int_equal(hm_calls_deadline(&client), 20);
    assert_null(hm_calls_output(&client, 19));
    assert_ptr_equal(hm_calls_output(&client, 20), second);
    hm_calls_pause(&client, HM_NEVER);
    assert_int_equal(hm_calls_deadline(&client), 500);
    assert_null(hm_calls_output(&client, 30));
    hm_calls_resume(&client);
    assert_ptr_equal(hm_calls_output(&client, 30), second);
    hm_calls_try_at(&client, second, 600);
    assert_ptr_equal(hm_calls_output(&client, 30), third);
    hm_calls_try_at(&client, third, 700);
    assert_null(hm_calls_output(&client, 30));
    hm_calls_resume(&client); /* nothing is paused */
    assert_int_equal(hm_calls_deadline(&client), 500);
    hm_calls_fini(&client);
}

struct seats {
    struct hm_client_sessions sessions;
    struct hm_random random;
    struct hm_name log;
};

static bool take(struct seats *seats, hm_ms now, uint64_t log_ms, struct hm_request_id *out)
{
    return hm_client_sessions_assign(&seats->sessions, &seats->random, now, &seats->log, log_ms,
                                     out);
}

/* No sequence number falls outside the log's deduplication window, whatever the order of
 * arrival. */
TEST(test_calls_in_flight_stay_within_the_session_window)
{
    struct seats seats = {.log = hm_name_of("audit")};
    struct hm_request_id requests[HM_SESSION_WINDOW + 1];
    hm_random_init(&seats.random, 1);
    assert_false(take(&seats, 5, HM_NEVER, &requests[0])); /* the log's time is not known */
    assert_true(take(&seats, 5, 1000, &requests[0]));
    for (size_t i = 1; i <= HM_SESSION_WINDOW; i++) {
        /* The log time was supplied recently. */
        assert_true(take(&seats, 6, HM_NEVER, &requests[i]));
    }
    assert_int_equal(requests[HM_SESSION_WINDOW - 1].seq, HM_SESSION_WINDOW);
    assert_true(hm_id_equal(&requests[0].session, &requests[HM_SESSION_WINDOW - 1].session));
    assert_int_equal(requests[HM_SESSION_WINDOW].seq, 1); /* in a new session */
    hm_client_sessions_release(&seats.sessions, 7, &requests[1], HM_OK);
    assert_true(take(&seats, 7, HM_NEVER, &requests[1]));
    /* The first session's oldest request is still in flight. */
    assert_int_equal(requests[1].seq, 2);
    hm_client_sessions_release(&seats.sessions, 7, &requests[0], HM_OK);
    assert_true(take(&seats, 7, HM_NEVER, &requests[0]));
    assert_int_equal(requests[0].seq, HM_SESSION_WINDOW + 1);
    hm_client_sessions_fini(&seats.sessions);
}

TEST(test_an_idle_session_is_evicted_for_a_new_session)
{
    struct seats seats = {.log = hm_name_of("audit"), .sessions = {.window = 1}};
    struct hm_request_id last;
    hm_random_init(&seats.random, 1);
    while (take(&seats, 5, 1000, &last)) {
    }
    seats.log = hm_name_of("other");
    assert_false(take(&seats, 5, 1000, &last));
    hm_client_sessions_release(&seats.sessions, 6, &last, HM_OK);
    assert_true(take(&seats, 6, 1000, &last));
    hm_client_sessions_fini(&seats.sessions);
}

TEST(test_a_session_that_the_log_forgot_is_abandoned)
{
    struct seats seats = {.log = hm_name_of("audit"), .sessions = {.window = 1}};
    struct hm_request_id first;
    struct hm_request_id second;
    hm_random_init(&seats.random, 1);
    assert_true(take(&seats, 5, 1000, &first));
    hm_client_sessions_release(&seats.sessions, 6, &first, HM_OK);
    assert_true(take(&seats, 6, HM_NEVER, &second));
    assert_true(hm_id_equal(&first.session, &second.session));
    hm_client_sessions_release(&seats.sessions, 7, &second, HM_SESSION_EXPIRED);
    assert_false(take(&seats, 7, HM_NEVER, &second)); /* the cached log time is discarded too */
    assert_true(take(&seats, 7, 5000, &second));
    assert_false(hm_id_equal(&first.session, &second.session));
    hm_client_sessions_release(&seats.sessions, 8, &second, HM_OK);
    assert_false(take(&seats, 7 + AGE_MS, HM_NEVER, &second)); /* the session is too old */
    assert_int_equal(seats.sessions.count, 1);
    hm_client_sessions_fini(&seats.sessions);
}
