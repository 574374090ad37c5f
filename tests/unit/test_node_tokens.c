/* Join tokens in a cluster of whole nodes: who may create them, and that any member forwards a
 * machine with a token to the leader. */
#include "core/state/join_token_rules.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

#include <string.h>

static const uint8_t public_key[32] = {7};
static const struct hm_message token_change = {
    .kind = HM_MSG_token_change,
    .token_change = {
        .token = 7, .public_key = {public_key, sizeof public_key}, .uses = 2, .lasts_ms = 60000}};

static void create(struct cluster *cluster, size_t number)
{
    struct hm_arena arena = {0};
    struct hm_message reply;
    cluster->as_owner = true;
    tell(cluster, number, &token_change);
    await_reply(cluster);
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&cluster->reply), HM_MSG_tokens_reply, &arena, &reply),
        HM_OK);
    assert_int_equal(reply.tokens_reply.key_hash.size, 16);
    assert_true(hm_addr_equal(&reply.tokens_reply.addr, &cluster->configs[number].addr));
    hm_arena_fini(&arena);
}

/* A machine with the token asks this node; what it is told is in `answer`. */
static enum hm_status enroll(struct cluster *cluster, size_t number, uint8_t machine,
                             const char *name, struct hm_arena *arena,
                             struct hm_enroll_answer *answer)
{
    struct hm_message message = {
        .kind = HM_MSG_request_enroll,
        .request_enroll = {.public_key = {public_key, sizeof public_key},
                           .machine = {{machine}},
                           .name = hm_name_of(name),
                           .addr = {.family = 4, .ip = {10, 0, 1, machine}},
                           .control = true}};
    hm_buf_clear(&cluster->enrolled);
    hm_node_enroll(cluster->nodes[number], cluster->now, 5, &message);
    drain(cluster, number);
    for (hm_ms until = cluster->now + 6000; cluster->enrolled.size == 0 && cluster->now < until;) {
        step(cluster);
    }
    assert_int_equal(hm_message_decode_only(hm_buf_view(&cluster->enrolled), HM_MSG_enroll_answer,
                                            arena, &message),
                     HM_OK);
    *answer = message.enroll_answer;
    assert_int_equal(answer->status, cluster->enrolled_status);
    return cluster->enrolled_status;
}

TEST(test_only_the_owner_makes_tokens)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    tell(&cluster, 0, &token_change);
    expect_answer(&cluster, HM_DENIED, "same access as the cluster key");
    tell(&cluster, 0, &(struct hm_message){.kind = HM_MSG_tokens_query});
    await_reply(&cluster);
    create(&cluster, 0);
    create(&cluster, 5); /* a host: the same again is no other token, but told so */
    finish(&cluster);
}

/* The nodes: 0-2 control, 3 and 4 dns, 5 and 6 hosts. */
TEST(test_any_member_takes_it_to_the_leader)
{
    struct cluster cluster = {0};
    struct hm_arena arena = {0};
    struct hm_enroll_answer answer;
    start_seven(&cluster);
    create(&cluster, 5);
    assert_int_equal(enroll(&cluster, 6, 1, "new-1", &arena, &answer), HM_OK);
    assert_int_equal(answer.controls_count, 3);
    assert_int_equal(answer.control_total, 3);
    assert_false(answer.becomes_control);
    assert_int_equal(answer.seen.ip[3], 1);
    assert_int_equal(enroll(&cluster, 3, 1, "new-1", &arena, &answer), HM_OK);
    assert_int_equal(enroll(&cluster, (leader_of(&cluster) + 1) % 3, 2, "new-2", &arena, &answer),
                     HM_OK);
    assert_int_equal(enroll(&cluster, leader_of(&cluster), 3, "new-3", &arena, &answer), HM_DENIED);
    assert_non_null(memmem(answer.reason.data, answer.reason.size, "used up", 7));
    hm_arena_fini(&arena);
    finish(&cluster);
}

TEST(test_without_a_quorum_nobody_joins)
{
    struct cluster cluster = {0};
    struct hm_arena arena = {0};
    struct hm_enroll_answer answer;
    start_seven(&cluster);
    create(&cluster, 0);
    cluster.dead[1] = cluster.dead[2] = true;
    assert_int_equal(enroll(&cluster, 5, 1, "new-1", &arena, &answer), HM_NO_QUORUM);
    assert_non_null(memmem(answer.reason.data, answer.reason.size, "no quorum", 9));
    hm_arena_fini(&arena);
    finish(&cluster);
}
