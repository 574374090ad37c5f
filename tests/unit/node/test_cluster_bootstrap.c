/* Tests which control node bootstraps the cluster when several are allowed to, and when some are
 * missing. */
#include "core/node/cluster_repair/cluster_repair.h"
#include "core/node/runtime/envelope.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

static const struct hm_message status_query = {.kind = HM_MSG_status_query};
static const struct hm_message found = {.kind = HM_MSG_bootstrap_command,
                                        .bootstrap_command = {.now = true}};

/* Checks that the first line of the node's `hivemind status` contains `text`. */
static void expect_status(struct cluster *cluster, size_t number, const char *text)
{
    struct hm_arena arena = {0};
    struct hm_message reply;
    send_command(cluster, number, &status_query);
    await_reply(cluster);
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&cluster->reply), HM_MSG_status_reply, &arena, &reply),
        HM_OK);
    struct hm_bytes verdict = reply.status_reply.verdict;
    if (!memmem(verdict.data, verdict.size, text, strlen(text))) {
        fail_msg("%.*s", (int)verdict.size, (const char *)verdict.data);
    }
    hm_arena_fini(&arena);
}

static uint64_t cluster_of(const struct cluster *cluster, size_t number)
{
    return hm_node_view(cluster->nodes[number])->cluster;
}

static void expect_one_cluster(const struct cluster *cluster, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(members(cluster, i), count);
        assert_true(cluster_of(cluster, i) != 0 &&
                    cluster_of(cluster, i) == cluster_of(cluster, 0));
    }
}

/* Starts a control node that has a disk and no `join` addresses. */
static void start_alone(struct cluster *cluster, const char *name)
{
    size_t number = start(cluster, name, &control_module, false);
    hm_node_free(cluster->nodes[number]);
    cluster->configs[number].join_count = 0;
    cluster->configs[number].durable = true;
    cluster->waits[number] = 0;
    boot(cluster, number);
}

/* All machines have the same configuration file and are started by hand. The first node never
 * bootstraps a cluster alone, but its startup does not block either. */
TEST(test_nodes_with_one_configuration_file_bootstrap_together)
{
    struct cluster cluster = {.doors = 3};
    start(&cluster, "c1", &control_module, true);
    run_for(&cluster, 60000);
    assert_true(cluster_of(&cluster, 0) == 0);
    assert_int_equal(cluster.waits[0], 1); /* while no other node starts */
    expect_status(
        &cluster, 0,
        "c1: no cluster yet: bootstrapping requires 2 of the 3 control nodes listed under "
        "`join`, and 1 is reachable; missing: 10.0.0.2:9610, 10.0.0.3:9610");
    start(&cluster, "c2", &control_module, true);
    run_for(&cluster, 3000);
    expect_one_cluster(&cluster, 2);
    start(&cluster, "c3", &control_module, true);
    run_for(&cluster, 3000);
    expect_one_cluster(&cluster, 3);
    finish(&cluster);
}

static size_t count_voters(const struct hm_node *node)
{
    size_t count;
    size_t voting = 0;
    const struct hm_voter *voters = hm_raft_voters(node->control.raft, &count);
    HM_EACH(voters, count, voter) {
        voting += voter->voting;
    }
    return voting;
}

/* An operator expects three ready control nodes to tolerate a failure. */
TEST(test_ready_control_nodes_are_promoted_promptly)
{
    struct cluster cluster = {0};
    start(&cluster, "c1", &control_module, true);
    run_for(&cluster, 3000);
    start(&cluster, "c2", &control_module, false);
    start(&cluster, "c3", &control_module, false);
    hm_ms deadline = cluster.now + 5000;
    while (!hm_node_is_ready(cluster.nodes[1]) || !hm_node_is_ready(cluster.nodes[2])) {
        assert_true(cluster.now < deadline);
        step(&cluster);
    }
    run_for(&cluster, 20);
    assert_int_equal(count_voters(cluster.nodes[0]), 3);
    finish(&cluster);
}

/* Starts all nodes simultaneously, many times, with different random ids each time. */
TEST(test_simultaneous_starts_bootstrap_one_cluster)
{
    for (uint64_t seed = 0; seed < 50; seed++) {
        struct cluster cluster = {.doors = 5, .seed = seed};
        for (size_t i = 0; i < 5; i++) {
            char name[8];
            snprintf(name, sizeof name, "c%zu", i + 1);
            start(&cluster, name, &control_module, true);
            run_for(&cluster, seed % 3);
        }
        run_for(&cluster, 6000);
        expect_one_cluster(&cluster, 5);
        finish(&cluster);
    }
}

/* The older style of configuration, with `bootstrap` only on the first machine. */
TEST(test_only_the_first_may_bootstrap)
{
    struct cluster cluster = {.doors = 3};
    start(&cluster, "c1", &control_module, false);
    start(&cluster, "c2", &control_module, false);
    run_for(&cluster, 20000);
    expect_status(&cluster, 1, "no reachable control node is allowed to bootstrap");
    start(&cluster, "c3", &control_module, true);
    run_for(&cluster, 4000);
    expect_one_cluster(&cluster, 3);
    finish(&cluster);
}

/* `join` lists only the other nodes, even in the bootstrap node's own file. */
TEST(test_the_bootstrap_node_is_not_under_join)
{
    struct cluster cluster = {.doors = 3};
    for (size_t i = 0; i < 3; i++) {
        start(&cluster, (const char *[]){"c1", "c2", "c3"}[i], &control_module, false);
    }
    start(&cluster, "c4", &control_module, true);
    start(&cluster, "w1", &host_module, false);
    run_for(&cluster, 10000);
    expect_one_cluster(&cluster, 5);
    finish(&cluster);
    /* If all nodes may bootstrap, the node with the lowest id does, regardless of its position. */
    for (uint64_t seed = 0; seed < 50; seed++) {
        cluster = (struct cluster){.doors = 3, .seed = seed};
        for (size_t i = 0; i < 5; i++) {
            char name[8];
            snprintf(name, sizeof name, "c%zu", i + 1);
            start(&cluster, name, &control_module, true);
        }
        run_for(&cluster, 10000);
        expect_one_cluster(&cluster, 5);
        finish(&cluster);
    }
}

/* A waiting node of the previous release makes the cluster start at its feature level. An even
 * older node does not. */
TEST(test_a_waiting_older_node_sets_the_feature_level)
{
    for (uint32_t level = HM_FEATURE_PEER_OLDEST - 1; level <= HM_FEATURE_PEER_OLDEST; level++) {
        struct cluster cluster = {0};
        cluster.feature = HM_FEATURE_PEER_OLDEST + 1;
        start(&cluster, "c1", &control_module, false);
        cluster.feature = level;
        start(&cluster, "h1", &host_module, false);
        run_for(&cluster, 3000);
        send_command(&cluster, 0, &found);
        run_for(&cluster, 10000);
        assert_int_equal(members(&cluster, 0), level < HM_FEATURE_PEER_OLDEST ? 1 : 2);
        finish(&cluster);
    }
}

/* As after `hivemind init`, the configuration does not allow a bootstrap, but a marker file in
 * the data directory allows exactly one. */
TEST(test_bootstraps_by_a_marker_file)
{
    struct cluster cluster = {.marked = {true}};
    start_alone(&cluster, "c1");
    run_for(&cluster, 1000);
    expect_one_cluster(&cluster, 1);
    assert_false(cluster.marked[0]);
    finish(&cluster);
}

/* A machine that has lost its data does not bootstrap a second cluster. */
TEST(test_a_node_that_lost_its_data_does_not_bootstrap_again)
{
    struct cluster cluster = {0};
    start_alone(&cluster, "c1");
    run_for(&cluster, 60000);
    assert_true(cluster_of(&cluster, 0) == 0);
    assert_int_equal(cluster.waits[0], 1);
    expect_status(&cluster, 0, "this node is new or has lost its data");
    do_on(&cluster, 0, &found);
    run_for(&cluster, 1000);
    expect_one_cluster(&cluster, 1);
    finish(&cluster);
}

/* Nodes under `join` that are not control nodes do not take part. Until a node replies, however,
 * it might be a control node. */
TEST(test_other_nodes_are_ignored)
{
    struct cluster cluster = {.doors = 3};
    start(&cluster, "c1", &control_module, true);
    run_for(&cluster, 20000);
    assert_true(cluster_of(&cluster, 0) == 0);
    start(&cluster, "d1", &dns_module, false);
    run_for(&cluster, 3000);
    assert_true(cluster_of(&cluster, 0) == 0);
    start(&cluster, "h1", &host_module, false);
    run_for(&cluster, 5000);
    assert_true(cluster_of(&cluster, 0) != 0);
    assert_int_equal(members(&cluster, 0), 3);
    finish(&cluster);
}

/* Sends node `to` the message with which `who` starts or withdraws its candidacy to bootstrap. */
static void stand_before(struct cluster *cluster, size_t who, size_t to, bool stands,
                         uint64_t round)
{
    struct hm_buf payload = {0};
    uint8_t certificate[HM_SIGNATURE_BYTES];
    hm_certificate_issue(test_root(), 0, &hm_node_own_key(cluster->nodes[who])->id, certificate);
    hm_envelope_put(cluster->nodes[who], true, &payload);
    hm_message_encode(
        &payload,
        &(struct hm_message){.kind = HM_MSG_candidacy,
                             .candidacy = {.answer = true,
                                           .name = hm_name_of("c1"),
                                           .control = true,
                                           .bootstrap = true,
                                           .stands = stands,
                                           .round = round,
                                           .certificate = {certificate, sizeof certificate}}});
    receive_frame(cluster->nodes[to], cluster->now, NULL, true, 0, hm_buf_view(&payload));
    drain(cluster, to);
    hm_buf_fini(&payload);
}

/* c1 disappears after c2 has promised to support it. The other two nodes are a majority, but do
 * not bootstrap, because c1 may already have. An operator can override that. */
TEST(test_an_operator_can_override_a_promise)
{
    struct cluster cluster = {.doors = 3};
    start(&cluster, "c1", &control_module, false);
    start(&cluster, "c2", &control_module, false);
    run_for(&cluster, 3000);
    stand_before(&cluster, 0, 1, true, 7);
    cluster.dead[0] = true;
    run_for(&cluster, 20000);
    start(&cluster, "c3", &control_module, true);
    run_for(&cluster, 20000);
    assert_true(cluster_of(&cluster, 2) == 0);
    expect_status(
        &cluster, 2,
        "c2 has promised to let only c1 at 10.0.0.1:9610 bootstrap the cluster. Start that "
        "node");
    send_command(&cluster, 2, &(struct hm_message){.kind = HM_MSG_bootstrap_command});
    expect_answer(&cluster, HM_OK, "two clusters");
    run_for(&cluster, 5000);
    assert_true(cluster_of(&cluster, 2) == 0);
    do_on(&cluster, 2, &found);
    run_for(&cluster, 6000);
    assert_int_equal(members(&cluster, 1), 2);
    send_command(&cluster, 1, &found);
    expect_answer(&cluster, HM_DENIED, "node c2 is or was a member");
    finish(&cluster);
}

/* A candidate that withdraws releases the promises that it received. */
TEST(test_a_promise_is_released)
{
    struct cluster cluster = {.doors = 3};
    start(&cluster, "c1", &control_module, false);
    start(&cluster, "c2", &control_module, false);
    run_for(&cluster, 3000);
    stand_before(&cluster, 0, 1, true, 7);
    run_for(&cluster, 1);
    stand_before(&cluster, 0, 1, false, 8);
    cluster.dead[0] = true;
    run_for(&cluster, 10000);
    start(&cluster, "c3", &control_module, true);
    run_for(&cluster, 10000);
    assert_int_equal(members(&cluster, 1), 2);
    finish(&cluster);
}

/* Bootstraps two separate clusters, by starting the second node while the first is partitioned.
 * `first_host` and `second_host` add a host to each cluster. */
static void found_two(struct cluster *cluster, bool first_host, bool second_host)
{
    cluster->doors = 4;
    start(cluster, "c1", &control_module, false);
    run_for(cluster, 100);
    do_on(cluster, 0, &found);
    run_for(cluster, 2000);
    start(cluster, "h1", first_host ? &host_module : &control_module, false);
    run_for(cluster, 3000);
    assert_int_equal(members(cluster, 0), 2);
    cluster->dead[0] = cluster->dead[1] = true;
    start(cluster, "c2", &control_module, false);
    run_for(cluster, 100);
    do_on(cluster, 2, &found);
    run_for(cluster, 2000);
    start(cluster, "h2", second_host ? &host_module : &control_module, false);
    run_for(cluster, 3000);
    assert_int_equal(members(cluster, 2), 2);
    assert_true(cluster_of(cluster, 0) != cluster_of(cluster, 2));
    cluster->dead[0] = cluster->dead[1] = false;
}

/* Restarts each stopped node without its control data, which the daemon would quarantine. */
static void start_anew(struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->count; i++) {
        if (cluster->stopped[i]) {
            assert_int_equal(cluster->ends[i], HM_STALE);
            cluster->stopped[i] = false;
            hm_node_free(cluster->nodes[i]);
            boot(cluster, i);
        }
    }
}

TEST(test_an_empty_cluster_yields)
{
    for (uint64_t seed = 0; seed < 12; seed++) {
        struct cluster cluster = {.seed = seed};
        found_two(&cluster, seed % 3 == 1, seed % 3 == 2);
        uint64_t ids[] = {cluster_of(&cluster, 0), cluster_of(&cluster, 2)};
        uint64_t left = seed % 3 ? ids[seed % 3 - 1] : ids[ids[1] < ids[0]];
        for (size_t i = 0; i < 40; i++) {
            run_for(&cluster, 1000);
            start_anew(&cluster);
        }
        expect_one_cluster(&cluster, 4);
        assert_true(cluster_of(&cluster, 0) == left);
        finish(&cluster);
    }
}

/* A revoked machine still has the cluster key. */
TEST(test_an_empty_cluster_yields_only_to_a_control_certificate)
{
    struct cluster cluster = {0};
    HM_LOCAL(hm_buf, payload);
    struct hm_addr from = addr_of(9);
    start(&cluster, "c1", &control_module, true);
    run_for(&cluster, 3000);
    hm_buf_append(&payload, peer_id(9).bytes, sizeof(struct hm_id));
    hm_put_u8(&payload, 4);
    hm_buf_append(&payload, from.ip, 4);
    hm_put_varint(&payload, from.port);
    for (int relayed = 0; relayed < 2; relayed++) {
        hm_message_encode(&payload,
                          &HM_MSG(conflicting_cluster, .cluster = 7, .name = hm_name_of("c9"),
                                  .addr = from, .relayed = relayed,
                                  .certificate = hm_bytes_of_text("forged")));
    }
    for (int i = 0; i < 10; i++) {
        receive_frame(cluster.nodes[0], cluster.now, &from, true, 0, hm_buf_view(&payload));
        drain(&cluster, 0);
        run_for(&cluster, 500);
    }
    assert_false(cluster.stopped[0]);
    expect_status(&cluster, 0, "healthy, but c9 at ");
    finish(&cluster);
}

/* A cluster with data never yields. */
TEST(test_a_cluster_with_hosts_continues)
{
    struct cluster cluster = {0};
    found_two(&cluster, true, true);
    run_for(&cluster, 30000);
    for (size_t i = 0; i < 4; i++) {
        assert_false(cluster.stopped[i]);
        assert_int_equal(members(&cluster, i), 2);
    }
    expect_status(&cluster, 0, "healthy, but c2 at ");
    expect_status(&cluster, 2, "healthy, but c1 at ");
    expect_status(&cluster, 0, "can forge this report");
    finish(&cluster);
}

/* A member falsely claims that a second member leads a separate cluster. Operators who trusted
 * the claim would delete that member's data. */
TEST(test_no_member_leads_another_cluster)
{
    struct cluster cluster = {.doors = 2};
    struct hm_buf payload = {0};
    char text[256];
    start(&cluster, "c1", &control_module, false);
    run_for(&cluster, 100);
    do_on(&cluster, 0, &found);
    start(&cluster, "c2", &control_module, false);
    start(&cluster, "h1", &host_module, false);
    run_for(&cluster, 5000);
    expect_one_cluster(&cluster, 3);
    for (size_t from = 2, i = 0; i < 2; i++) {
        struct hm_addr leader = cluster.configs[1].addr;
        leader.port += (uint16_t)i;
        hm_buf_clear(&payload);
        hm_envelope_put(cluster.nodes[from], true, &payload);
        hm_message_encode(
            &payload,
            &(struct hm_message){
                .kind = HM_MSG_conflicting_cluster,
                .conflicting_cluster = {.cluster = 7, .name = hm_name_of("c2"), .addr = leader}});
        receive_frame(cluster.nodes[0], cluster.now, NULL, true, 0, hm_buf_view(&payload));
        drain(&cluster, 0);
        assert_int_equal(hm_split_brain_text(cluster.nodes[0], text, sizeof text), i);
    }
    hm_buf_fini(&payload);
    finish(&cluster);
}
