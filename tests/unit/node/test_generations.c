/* Tests false claims that the control plane was recovered, which anyone with the cluster key can
 * make. Nodes that have a quorum, or cannot join the claimed control plane, ignore the claims. A
 * node that a real recovery left behind follows the new control plane. */
#include "core/node/control/recovery.h"
#include "core/node/node.h"

#include <stdio.h>
#include <string.h>

#include "core/wire/node_conditions.h"
#include "tests/node_inside.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

#define LIAR     9u /* no node has this address */
#define FAR_HIGH (UINT64_C(0x7fff0000) << 32 | 1)

static void begin(struct cluster *cluster)
{
    *cluster = (struct cluster){0};
    start_seven(cluster);
    assert_int_equal(members(cluster, leader_of(cluster)), 7);
}

/* Sends a message from node `from`, or from an unknown key at that address. */
static void say(struct cluster *cluster, size_t to, size_t from, bool stream,
                const struct hm_message *message)
{
    struct hm_buf payload = {0};
    struct hm_addr addr = addr_of(from);
    struct hm_id id = from < cluster->count ? hm_node_id(cluster->nodes[from]) : peer_id(200);
    hm_buf_append(&payload, id.bytes, sizeof id.bytes);
    hm_put_u8(&payload, stream ? 4 : 0);
    if (stream) {
        hm_buf_append(&payload, addr.ip, 4);
        hm_put_varint(&payload, addr.port);
    }
    hm_message_encode(&payload, message);
    receive_frame(cluster->nodes[to], cluster->now, &addr, stream, cluster->cluster_ids[to],
                  hm_buf_view(&payload));
    drain(cluster, to);
    hm_buf_fini(&payload);
}

static uint64_t cluster_of(const struct cluster *cluster)
{
    return hm_node_view(cluster->nodes[0])->cluster;
}

/* Claims a new generation through every message that can carry such a claim. */
static void claim(struct cluster *cluster, size_t to, size_t from, uint64_t generation)
{
    uint64_t id = cluster_of(cluster);
    struct hm_message refusal = {.kind = HM_MSG_refusal,
                                 .refusal = {.cluster = id, .generation = generation}};
    struct hm_message reported = {.kind = HM_MSG_generation,
                                  .generation = {.cluster = id, .generation = generation}};
    struct hm_message append = {.kind = HM_MSG_append, .append = {.generation = generation}};
    struct hm_message joined = {
        .kind = HM_MSG_joined,
        .joined = {.call = 1, .cluster = id, .generation = generation, .is_complete = true}};
    for (int stream = 0; stream <= 1; stream++) {
        say(cluster, to, from, stream, &refusal);
        say(cluster, to, from, stream, &reported);
        say(cluster, to, from, stream, &append);
        say(cluster, to, from, stream, &joined);
    }
}

static bool is_fenced(const struct cluster *cluster, size_t number)
{
    return hm_node_is_fenced(cluster->nodes[number]);
}

static void expect_verdict(struct cluster *cluster, size_t number, const char *words)
{
    struct hm_arena arena = {0};
    struct hm_message reply;
    send_command(cluster, number, &(struct hm_message){.kind = HM_MSG_status_query});
    await_reply(cluster);
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&cluster->reply), HM_MSG_status_reply, &arena, &reply),
        HM_OK);
    struct hm_bytes verdict = reply.status_reply.verdict;
    if (!memmem(verdict.data, verdict.size, words, strlen(words))) {
        fail_msg("%.*s", (int)verdict.size, (const char *)verdict.data);
    }
    assert_int_equal(reply.status_reply.status, HM_OK);
    bool has_warning = hm_bytes_has_prefix(verdict, hm_bytes_of_text("healthy, but"));
    assert_int_equal(hm_node_conditions_read(&reply.status_reply),
                     HM_NODE_IS_MEMBER | (has_warning ? HM_NODE_HAS_WARNING : 0));
    hm_arena_fini(&arena);
}

TEST(test_a_false_claim_does_not_fence_a_quorum)
{
    struct cluster cluster;
    begin(&cluster);
    for (size_t round = 0; round < 30; round++) {
        for (size_t i = 0; i < cluster.count; i++) {
            claim(&cluster, i, LIAR, FAR_HIGH + round);
        }
        run_for(&cluster, 500);
    }
    for (size_t i = 0; i < cluster.count; i++) {
        assert_false(is_fenced(&cluster, i));
        assert_int_equal(hm_node_generation(cluster.nodes[i]), 0);
        assert_true(hm_node_is_ready(cluster.nodes[i]));
    }
    assert_int_equal(members(&cluster, leader_of(&cluster)), 7);
    claim(&cluster, 0, 1, FAR_HIGH); /* only the claim of a control node is reported */
    expect_verdict(&cluster, 0, "10.0.0.2:9610 reports that the control plane was recovered");
    /* The operator decides. */
    send_command(&cluster, 0, &(struct hm_message){.kind = HM_MSG_rejoin});
    expect_answer(&cluster, HM_OK, "join the control plane that 10.0.0.2:9610 reported");
    assert_false(cluster.stopped[0]);
    send_command(&cluster, 0, &(struct hm_message){.kind = HM_MSG_rejoin, .rejoin = {.now = true}});
    expect_answer(&cluster, HM_OK, "is restarting");
    run_for(&cluster, 200);
    assert_true(cluster.stopped[0]);
    assert_int_equal(cluster.ends[0], HM_STALE);
    finish(&cluster);
}

/* Once a quorum is established, not even another control node's claim fences a node. */
TEST(test_an_intact_quorum_never_yields)
{
    struct cluster cluster;
    begin(&cluster);
    for (size_t i = 0; i < 3; i++) {
        claim(&cluster, i, (i + 1) % 3, FAR_HIGH);
        assert_false(is_fenced(&cluster, i));
    }
    finish(&cluster);
}

TEST(test_a_node_that_was_left_behind_is_fenced)
{
    struct cluster cluster;
    begin(&cluster);
    size_t one = leader_of(&cluster);
    cluster.dead[(one + 1) % 3] = cluster.dead[(one + 2) % 3] = true;
    run_for(&cluster, 4000);
    claim(&cluster, one, LIAR, FAR_HIGH);
    assert_false(is_fenced(&cluster, one));
    claim(&cluster, one, (one + 1) % 3, UINT64_C(65537) << 32);
    assert_true(is_fenced(&cluster, one)); /* the claim came from a control node */
    finish(&cluster);

    begin(&cluster);
    one = leader_of(&cluster);
    cluster.dead[(one + 1) % 3] = cluster.dead[(one + 2) % 3] = true;
    run_for(&cluster, 15000);
    claim(&cluster, one, LIAR, UINT64_C(65537) << 32);
    assert_false(is_fenced(&cluster, one)); /* an unknown key never fences a node */
    finish(&cluster);
}

/* A new control node follows the generation that admitted it, not the first generation that is
 * claimed. */
TEST(test_a_new_control_node_ignores_a_false_generation)
{
    struct cluster cluster;
    begin(&cluster);
    size_t new = start(&cluster, "c4", &control_module, false);
    for (hm_ms until = cluster.now + 3000; cluster.now < until; step(&cluster)) {
        claim(&cluster, new, LIAR, FAR_HIGH);
    }
    run_for(&cluster, 3000);
    assert_true(hm_node_is_ready(cluster.nodes[new]));
    assert_int_equal(members(&cluster, new), 8);
    finish(&cluster);
}
