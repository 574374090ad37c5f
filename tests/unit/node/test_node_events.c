/* Tests that user events reach the roles on every node. */
#include "core/state/state.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

static const char *received_events(struct cluster *cluster, size_t number)
{
    static char text[EVENT_TEXT_BYTES];
    struct hm_arena arena = {0};
    struct hm_message message;
    send_command(cluster, number, &(struct hm_message){.kind = HM_MSG_withdraw});
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&cluster->reply), HM_MSG_answer, &arena, &message),
        HM_OK);
    snprintf(text, sizeof text, "%.*s", (int)message.answer.reason.size,
             (const char *)message.answer.reason.data);
    hm_arena_fini(&arena);
    return text;
}

static enum hm_status emit_on(struct cluster *cluster, size_t number, const char *name,
                              size_t data_bytes)
{
    static const uint8_t data[1024];
    struct hm_arena arena = {0};
    struct hm_message message;
    send_command(
        cluster, number,
        &(struct hm_message){.kind = HM_MSG_emit,
                             .emit = {.name = hm_bytes_of_text(name), .data = {data, data_bytes}}});
    await_reply(cluster);
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&cluster->reply), HM_MSG_answer, &arena, &message),
        HM_OK);
    enum hm_status status = (enum hm_status)message.answer.status;
    assert_true((message.answer.index != 0) == (status == HM_OK));
    hm_arena_fini(&arena);
    return status;
}

TEST(test_every_role_is_notified_of_events_once_and_in_order)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t before[7];
    for (size_t i = 0; i < 7; i++) {
        before[i] = strlen(received_events(&cluster, i));
    }
    assert_int_equal(emit_on(&cluster, 5, "a", 512), HM_OK); /* a host */
    assert_int_equal(emit_on(&cluster, 0, "b", 0), HM_OK);   /* a control node */
    cluster.dead[6] = true;
    run_for(&cluster, 10000);
    assert_int_equal(emit_on(&cluster, 3, "c", 0), HM_OK); /* a consumer */
    run_for(&cluster, 2000);
    for (size_t i = 0; i < 6; i++) {
        assert_string_equal(received_events(&cluster, i) + before[i], "ab-c");
    }
    /* Events that a control node replays from its log at startup are not delivered again. */
    hm_node_free(cluster.nodes[1]);
    boot(&cluster, 1);
    run_for(&cluster, 5000);
    assert_string_equal(received_events(&cluster, 1), "");
    assert_int_equal(emit_on(&cluster, 1, "d", 0), HM_OK);
    run_for(&cluster, 1000);
    assert_string_equal(received_events(&cluster, 1), "d");
    finish(&cluster);
}

TEST(test_simultaneous_events_are_batched)
{
    struct cluster cluster = {0};
    struct hm_buf bytes = {0};
    start_seven(&cluster);
    size_t leader = leader_of(&cluster);
    size_t before = cluster.datagrams[5];
    size_t reported = strlen(received_events(&cluster, 5));
    hm_message_encode(
        &bytes, &(struct hm_message){.kind = HM_MSG_emit,
                                     .emit = {.name = hm_bytes_of_text("e"), .timeout_ms = 1000}});
    for (int i = 0; i < 20; i++) {
        hm_node_control(cluster.nodes[leader], cluster.now, 1, hm_buf_view(&bytes));
    }
    drain(&cluster, leader);
    run_for(&cluster, 100);
    assert_string_equal(received_events(&cluster, 5) + reported, "eeeeeeeeeeeeeeeeeeee");
    assert_in_range(cluster.datagrams[5] - before, 1, 19);
    hm_buf_fini(&bytes);
    finish(&cluster);
}

TEST(test_invalid_events_are_rejected)
{
    struct cluster cluster = {0};
    char name[300];
    start_seven(&cluster);
    memset(name, 'n', sizeof name);
    name[256] = '\0';
    assert_int_equal(emit_on(&cluster, 5, name, 0), HM_BAD_ARGUMENT);
    name[255] = '\0';
    assert_int_equal(emit_on(&cluster, 5, name, 0), HM_OK);
    assert_int_equal(emit_on(&cluster, 5, "", 0), HM_BAD_ARGUMENT);
    assert_int_equal(emit_on(&cluster, 5, "two\nlines", 0), HM_BAD_ARGUMENT);
    assert_int_equal(emit_on(&cluster, 5, "big", 513), HM_TOO_LARGE);
    cluster.dead[0] = cluster.dead[1] = true;
    assert_int_equal(emit_on(&cluster, 5, "late", 0), HM_NO_QUORUM);
    finish(&cluster);
}

/* Emits events named first, first + 1 and so on, cycling through 26 names. */
static void emit_many(struct cluster *cluster, char first, size_t count)
{
    static const uint8_t data[HM_USER_EVENT_DATA_BYTES_MAX];
    for (size_t i = 0; i < count; i++) {
        char name[] = {(char)(first + (char)(i % 26)), '\0'};
        send_command(cluster, leader_of(cluster),
                     &(struct hm_message){
                         .kind = HM_MSG_emit,
                         .emit = {.name = hm_bytes_of_text(name), .data = {data, sizeof data}}});
        if (i % 100 == 0) {
            run_for(cluster, 10);
        }
    }
}

/* Isolates one node for a while, and emits more events than its neighbors retain. */
static void miss(struct cluster *cluster, size_t number, hm_ms silent, char first, size_t count)
{
    cluster->dead[number] = true;
    cluster->configs[number].addr.port++; /* drop its packets without a refusal */
    run_for(cluster, silent);
    emit_many(cluster, first, count);
    cluster->configs[number].addr.port--;
    cluster->dead[number] = false;
    run_for(cluster, 4000);
}

static void expect_events(struct cluster *cluster, size_t number, char first, size_t count)
{
    char emitted[EVENT_TEXT_BYTES] = "";
    for (size_t i = 0; i < count; i++) {
        emitted[i] = (char)(first + (char)(i % 26));
    }
    assert_non_null(strstr(received_events(cluster, number), emitted));
}

/* Tests an outage so short that the node stays a member, and an outage so long that it must
 * rejoin. */
TEST(test_a_node_that_skips_ahead_receives_emitted_events)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    miss(&cluster, 5, 1, 'a', 1100);
    expect_events(&cluster, 5, 'a', 1100);
    miss(&cluster, 5, 10000, 'A', 1100);
    expect_events(&cluster, 5, 'A', 1100);
    finish(&cluster);
}

/* The control plane does not retain all the events either. */
TEST(test_a_node_that_skips_too_far_is_warned)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t warnings = cluster.warnings;
    miss(&cluster, 5, 1, 'a', HM_STATE_EVENTS_MAX - 100);
    assert_int_equal(cluster.warnings, warnings);
    miss(&cluster, 5, 1, 'a', HM_STATE_EVENTS_MAX + 100);
    assert_int_equal(cluster.warnings, warnings + 1);
    finish(&cluster);
}

/* The node receives a snapshot, because the log was compacted meanwhile. */
TEST(test_a_control_node_that_skips_ahead_is_notified)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    emit_many(&cluster, 'a', 6500);
    size_t follower = leader_of(&cluster) == 0 ? 1 : 0;
    miss(&cluster, follower, 20000, 'A', 2000);
    expect_events(&cluster, follower, 'A', 2000);
    finish(&cluster);
}

/* Heartbeats are sent between two turns of the event loop, so a turn must be short. */
TEST(test_a_burst_of_entries_is_applied_over_several_turns)
{
    enum { BURST = 1000, TURN_MAX = 256 };
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t leader = leader_of(&cluster);
    uint64_t last = hm_node_view(cluster.nodes[leader])->index + BURST;
    for (size_t i = 0; i < BURST; i++) {
        send_command(&cluster, leader, &HM_MSG(emit, .name = hm_bytes_of_text("a")));
    }
    for (hm_ms until = cluster.now + 50; cluster.now < until;) {
        uint64_t before = hm_node_view(cluster.nodes[leader])->index;
        step(&cluster);
        assert_in_range(hm_node_view(cluster.nodes[leader])->index - before, 0, TURN_MAX);
    }
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(hm_node_view(cluster.nodes[i])->index, last);
    }
    finish(&cluster);
}
