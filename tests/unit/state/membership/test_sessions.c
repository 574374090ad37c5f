/* Tests a member's sessions in the event log when the member is removed and rejoins with the
 * same id. */
#include "core/log/replica.h"
#include "core/state/state.h"
#include "tests/authorized_joins.h"
#include "tests/unit/test.h"

static struct hm_replica replica;

static struct hm_member member_of(uint8_t number, const char *name)
{
    return (struct hm_member){.id = {{number, 0, 0, 0, 1, number}},
                              .name = hm_name_of(name),
                              .addr = {.family = 4, .ip = {10, 0, 0, number}, .port = 9610},
                              .boot = 1,
                              .feature = HM_FEATURE_LEVEL};
}

static struct hm_outcome apply(uint8_t session, uint64_t seq, const struct hm_message *request)
{
    struct hm_buf body = {0};
    struct hm_outcome outcome;
    hm_message_encode(&body, request);
    apply_with_authorized_joins(
        &replica,
        &(struct hm_log_request){.session = {{session, 0, 0, 0, 1, session}},
                                 .seq = seq,
                                 .time_ms = 1000 + seq,
                                 .request = hm_buf_view(&body)},
        &outcome);
    hm_buf_fini(&body);
    return outcome;
}

static struct hm_outcome join(uint8_t number, const char *name, uint64_t seq)
{
    return apply(
        number, 0,
        &(struct hm_message){.kind = HM_MSG_request_join,
                             .request_join = {.member = member_of(number, name), .seq = seq}});
}

static struct hm_outcome write(uint8_t number, uint64_t seq)
{
    struct hm_change change = {
        .scope = hm_name_of("dns.zones"), .key = hm_bytes_of_text("a"), .present = true};
    return apply(number, seq,
                 &(struct hm_message){.kind = HM_MSG_request_write,
                                      .request_write = {.changes = &change, .changes_count = 1}});
}

/* A member that was removed and rejoined repeats an earlier request, which may already have been
 * applied. */
TEST(test_a_rejoined_member_does_not_apply_a_request_twice)
{
    struct hm_state *state = hm_state_new();
    hm_replica_init(&replica, &hm_state_machine, state);
    struct hm_message found = {.kind = HM_MSG_request_bootstrap,
                               .request_bootstrap = {.cluster = 77,
                                                     .history = {{99}},
                                                     .first_member = member_of(1, "c1")}};
    struct hm_message leave = {.kind = HM_MSG_request_leave,
                               .request_leave = {.id = member_of(2, "a").id}};
    assert_int_equal(apply(1, 0, &found).status, HM_OK);
    assert_int_equal(join(2, "a", 0).status, HM_OK);
    assert_int_equal(write(2, 107).status, HM_OK);
    apply(1, 1, &leave);
    assert_int_equal(join(2, "a", 171).status, HM_OK);
    assert_int_equal(write(2, 107).status, HM_SESSION_EXPIRED);
    assert_int_equal(write(2, 1).status, HM_SESSION_EXPIRED);
    struct hm_outcome fresh = write(2, 172);
    assert_int_equal(fresh.status, HM_OK);
    assert_int_equal(fresh.events, 1);
    struct hm_outcome retry = write(2, 172);
    assert_int_equal(retry.status, HM_OK);
    assert_int_equal(retry.index, fresh.index);
    assert_int_equal(retry.events, 0);
    /* A member without earlier requests needs no session yet. */
    size_t sessions = replica.sessions.count;
    assert_int_equal(join(3, "b", 0).status, HM_OK);
    assert_int_equal(replica.sessions.count, sessions);
    hm_replica_fini(&replica);
    hm_state_free(state);
}

/* A snapshot may contain a session that was used after the log time. Sessions that were used
 * earlier still expire on time, both here and on a node with a newer snapshot. */
TEST(test_sessions_expire_although_one_is_ahead_of_log_time)
{
    struct hm_sessions sessions = {0};
    struct hm_session ahead = {.id = {{1}}, .last_seq = 1, .window = 1, .used_ms = 9000};
    struct hm_id id = {{2}};
    assert_int_equal(hm_sessions_load(&sessions, &ahead, 1), HM_OK);
    assert_int_equal(hm_sessions_note(&sessions, &ahead.id, 2, 1000), HM_OK);
    assert_int_equal(hm_sessions_note(&sessions, &id, 1, 8000), HM_OK);
    hm_sessions_expire(&sessions, 5000 + 3600u * 1000u);
    assert_null(hm_sessions_find(&sessions, &ahead.id));
    assert_non_null(hm_sessions_find(&sessions, &id));
    hm_sessions_fini(&sessions);
}
