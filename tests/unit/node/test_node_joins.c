/* Tests joins, including concurrent joins that the leader commits in one batch. */
#include "core/base/hash.h"
#include "core/node/control/join_requests.h"
#include "core/node/member/joining/joining.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/wire/node_conditions.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

/* Sends a query to a node, and returns the reply, allocated in `arena`. */
static struct hm_message send_query(struct cluster *cluster, size_t number,
                                    enum hm_message_kind query, enum hm_message_kind reply,
                                    struct hm_arena *arena)
{
    struct hm_message message;
    send_command(cluster, number, &(struct hm_message){.kind = query});
    await_reply(cluster);
    assert_int_equal(hm_message_decode_only(hm_buf_view(&cluster->reply), reply, arena, &message),
                     HM_OK);
    return message;
}

/* Returns the number of entries in the event log. */
static uint64_t entries(struct cluster *cluster)
{
    struct hm_arena arena = {0};
    struct hm_message reply =
        send_query(cluster, leader_of(cluster), HM_MSG_control_query, HM_MSG_control_reply, &arena);
    hm_arena_fini(&arena);
    return reply.control_reply.last;
}

static void expect_refused(struct cluster *cluster, size_t number, const char *why)
{
    struct hm_arena arena = {0};
    struct hm_message reply =
        send_query(cluster, number, HM_MSG_status_query, HM_MSG_status_reply, &arena);
    struct hm_bytes summary = reply.status_reply.verdict;
    assert_int_equal(reply.status_reply.status, HM_NOT_READY);
    unsigned conditions = hm_node_conditions_read(&reply.status_reply);
    assert_true(conditions & HM_NODE_IS_JOINING);
    assert_int_equal((conditions & HM_NODE_NEEDS_UPGRADE) != 0,
                     memmem(summary.data, summary.size, "upgrade it", 10) != NULL);
    if (!memmem(summary.data, summary.size, why, strlen(why))) {
        fail_msg("%.*s", (int)summary.size, (const char *)summary.data);
    }
    hm_arena_fini(&arena);
}

/* Starts consumers, which write nothing of their own to the log. */
static void start_many(struct cluster *cluster, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        char name[24];
        snprintf(name, sizeof name, "n%zu", i);
        start(cluster, name, &dns_module, false);
    }
}

/* The first join is committed alone, because no other join is waiting yet. */
TEST(test_a_batch_is_admitted_with_one_commit)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    uint64_t before = entries(&cluster);
    start_many(&cluster, 9);
    run_for(&cluster, 100);
    assert_int_equal(members(&cluster, 0), 16);
    assert_int_equal(entries(&cluster), before + 9 + 2); /* one admission for each key */
    finish(&cluster);
}

/* Each rejected node retries individually and gets its own error. The other nodes do not wait
 * for that. */
TEST(test_a_node_that_is_refused_in_a_crowd_learns_why)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    uint64_t before = entries(&cluster);
    start_many(&cluster, 3);
    size_t twin_1 = start(&cluster, "d1", &dns_module, false);
    size_t twin_2 = start(&cluster, "h2", &dns_module, false);
    start(&cluster, "last", &dns_module, false);
    run_for(&cluster, 100);
    assert_int_equal(members(&cluster, 0), 11);
    expect_refused(&cluster, twin_1, "name d1 is in use by the member at 10.0.0.4:9610");
    expect_refused(&cluster, twin_2, "name h2 is in use by the member at 10.0.0.7:9610");
    assert_int_equal(entries(&cluster), before + 4 + 2); /* the refused keys never reach the log */
    finish(&cluster);
}

/* The nodes under `join` may be dead when a node restarts, so the node also tries the peers that
 * it knew before. */
TEST(test_a_restarted_node_queries_its_known_peers)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    hm_node_stop(cluster.nodes[5], cluster.now);
    run_for(&cluster, 500);
    assert_true(cluster.stopped[5]);
    hm_node_free(cluster.nodes[5]);
    cluster.dead[cluster.door] = true;
    boot(&cluster, 5);
    run_for(&cluster, 3000);
    assert_int_equal(members(&cluster, 5), 6);
    finish(&cluster);
}

/* All control nodes are permanently down. A consumer joins through its peer and serves the
 * peer's data, even after a power failure, and even if the peer joined later. */
TEST(test_a_consumer_queries_its_peer)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    cluster.dead[0] = cluster.dead[1] = cluster.dead[2] = true;
    run_for(&cluster, 2000);
    for (size_t restarted = 3; restarted <= 5; restarted += 2) { /* a host, too */
        hm_node_free(cluster.nodes[restarted]);
        boot(&cluster, restarted);
        run_for(&cluster, 10000);
    }
    assert_int_equal(instances(&cluster, 3, "web"), 2);
    assert_int_equal(instances(&cluster, 4, "web"), 2);
    assert_true(members(&cluster, 5) > 0);
    finish(&cluster);
}

/* A data directory may belong to a renamed node. A copy of the directory on another machine must
 * become a new node, and take nothing from the original. */
TEST(test_a_copied_data_directory_becomes_a_new_node)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t copy = start(&cluster, "copy", &host_module, false);
    run_for(&cluster, 1000);
    hm_node_stop(cluster.nodes[copy], cluster.now);
    run_for(&cluster, 500);
    hm_node_free(cluster.nodes[copy]);
    hm_buf_clear(&cluster.identities[copy]);
    struct hm_bytes first = hm_buf_view(&cluster.identities[5]);
    hm_buf_append(&cluster.identities[copy], first.data, first.size);
    cluster.configs[copy].renamed = true;
    cluster.configs[copy].key_seed[1] = 1; /* a node generates a new seed at each start */
    cluster.configs[copy].name = hm_name_of("other");
    cluster.dead[copy] = true;
    run_for(&cluster, 40000); /* its previous identity is removed */
    boot(&cluster, copy);
    run_for(&cluster, 3000);
    assert_int_equal(members(&cluster, 0), 8);
    assert_int_equal(members(&cluster, copy), 8);
    finish(&cluster);
}

/* Models a container without a volume, or a node with a new data directory. The previous
 * instance announced its stop, and no other node can have the same address. */
TEST(test_a_node_that_lost_its_disk_takes_its_name_back)
{
    for (size_t number = 3; number < 7; number += 2) { /* a consumer, a host */
        struct cluster cluster = {0};
        start_seven(&cluster);
        struct hm_id before = hm_node_id(cluster.nodes[number]);
        hm_node_stop(cluster.nodes[number], cluster.now);
        run_for(&cluster, 500);
        assert_true(cluster.stopped[number]);
        hm_node_free(cluster.nodes[number]);
        cluster.dead[number] = true;
        hm_buf_clear(&cluster.identities[number]);
        /* A different node with the same name is still rejected. */
        size_t other = start(&cluster, number == 3 ? "d1" : "h1", &dns_module, false);
        run_for(&cluster, 100);
        expect_refused(&cluster, other, "is in use by the member at");
        boot(&cluster, number);
        run_for(&cluster, 200);
        struct hm_id again = hm_node_id(cluster.nodes[number]);
        assert_false(hm_id_equal(&again, &before));
        assert_int_equal(members(&cluster, number), 7);
        assert_int_equal(instances(&cluster, 4, "web"), 2);
        finish(&cluster);
    }
}

/* A firewall blocks a joining node of any role. The node learns which protocol is blocked,
 * membership does not flap, and the node joins soon after the firewall opens. */
TEST(test_an_unreachable_node_is_not_admitted)
{
    const struct hm_module *modules[] = {&host_module, &dns_module, &control_module};
    for (size_t i = 0; i < 6; i++) {
        struct cluster cluster = {.seed = 5 + i};
        bool datagrams = i % 2;
        start(&cluster, "first", &control_module, true);
        run_for(&cluster, 2000);
        cluster.no_datagrams[1] = datagrams;
        cluster.no_streams[1] = !datagrams;
        start(&cluster, "second", modules[i / 2], false);
        for (hm_ms until = cluster.now + 8000; cluster.now < until; step(&cluster)) {
            assert_int_equal(members(&cluster, 0), 1);
        }
        expect_refused(&cluster, 1, datagrams ? "UDP port" : "TCP port");
        assert_true(cluster.warnings <= 2);
        cluster.no_datagrams[1] = cluster.no_streams[1] = false;
        run_for(&cluster, 8000);
        assert_int_equal(members(&cluster, 0), 2);
        assert_int_equal(members(&cluster, 1), 2);
        /* The member restarts behind a firewall that blocks TCP. Members get no reachability
         * probe, but other nodes observe them. */
        cluster.no_streams[1] = true;
        hm_node_free(cluster.nodes[1]);
        boot(&cluster, 1);
        run_for(&cluster, 8000);
        expect_refused(&cluster, 1, "no response arrives on TCP port 9610");
        finish(&cluster);
    }
}

/* A real node that receives no datagrams sends no valid datagrams either, so the leader cannot
 * report the cause to it. */
TEST(test_a_node_reachable_only_over_tcp_reports_udp_as_blocked)
{
    struct cluster cluster = {.seed = 5};
    start(&cluster, "first", &control_module, true);
    run_for(&cluster, 2000);
    cluster.no_datagrams[0] = cluster.no_datagrams[1] = true;
    start(&cluster, "second", &host_module, false);
    run_for(&cluster, 20000);
    expect_refused(&cluster, 1, "no datagram arrives on UDP port 9610");
    finish(&cluster);
}

/* A former leader must not treat a reply as a request, or the two nodes would query each other
 * and the joiner forever. */
TEST(test_only_the_leader_requests_a_joiner_probe)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    for (size_t from = 0; from < 3; from++) {
        size_t to = hm_node_is_leader(cluster.nodes[(from + 1) % 3]) ? from + 2 : from + 1;
        struct hm_sender peer = {HM_SENDER_CONTROL,
                                 {hm_node_id(cluster.nodes[from]), addr_of(from)}};
        cluster.datagrams[9] = 0;
        hm_join_requests_on_witness(
            cluster.nodes[to % 3], &peer,
            &HM_MSG(witness, .call = 1, .joiner = {{9}}, .addr = addr_of(9)));
        drain(&cluster, to % 3);
        assert_int_equal(cluster.datagrams[9], hm_node_is_leader(cluster.nodes[from]));
    }
    finish(&cluster);
}

/* A typical firewall blocks all unsolicited traffic, including the reason why the join failed. */
TEST(test_a_node_without_replies_reports_the_firewall)
{
    struct cluster cluster = {.seed = 5};
    start(&cluster, "first", &control_module, true);
    run_for(&cluster, 2000);
    cluster.no_datagrams[1] = cluster.no_streams[1] = true;
    start(&cluster, "second", &host_module, false);
    run_for(&cluster, 100);
    struct hm_addr first = addr_of(0);
    struct hm_addr same_machine = addr_of(1); /* nginx's node on the same machine proves nothing */
    same_machine.port++;
    hm_node_stream_up(cluster.nodes[1], cluster.now, &same_machine);
    run_for(&cluster, 12000);
    assert_int_equal(hm_joining_refusal_reason(cluster.nodes[1]).size, 0);
    hm_node_stream_up(cluster.nodes[1], cluster.now, &first);
    run_for(&cluster, 12000);
    expect_refused(&cluster, 1, "no response arrives on port 9610");
    assert_true(cluster.unreached > 0); /* the leader logs it too */
    cluster.no_datagrams[1] = cluster.no_streams[1] = false;
    run_for(&cluster, 8000);
    assert_int_equal(members(&cluster, 1), 2);
    finish(&cluster);
}

/* A machine is cloned with its disk and name, and both copies run. The current member keeps its
 * membership, even across a restart. Once the original is off, the clone may take over, as may a
 * machine that has moved. */
TEST(test_a_copy_does_not_replace_the_original)
{
    const struct hm_module *modules[] = {&host_module, &dns_module};
    for (size_t i = 0; i < 2; i++) {
        struct cluster cluster = {.seed = 5 + i};
        start(&cluster, "first", &control_module, true);
        run_for(&cluster, 2000);
        size_t original = start(&cluster, "second", modules[i], false);
        run_for(&cluster, 2000);
        size_t copy = cluster.count;
        hm_buf_append(&cluster.identities[copy], cluster.identities[original].data,
                      cluster.identities[original].size);
        cluster.copied_key = cluster.configs[original].key_seed[0];
        assert_int_equal(start(&cluster, "second", modules[i], false), copy);
        for (size_t round = 0; round < 2; round++) {
            run_for(&cluster, 8000);
            struct hm_addr original_addr = addr_of(original);
            assert_non_null(
                hm_members_find_addr(&hm_node_view(cluster.nodes[0])->members, &original_addr));
            expect_refused(&cluster, copy, "running at 10.0.0.2:9610");
            assert_int_equal(members(&cluster, original), 2);
            hm_node_stop(cluster.nodes[original], cluster.now);
            run_for(&cluster, 300);
            hm_node_free(cluster.nodes[original]);
            boot(&cluster, original);
        }
        cluster.dead[original] = true;
        run_for(&cluster, 8000);
        assert_int_equal(members(&cluster, copy), 2);
        finish(&cluster);
    }
}

/* The leader's datagrams are filtered, with and without other possible leaders. In either case,
 * its membership must not flap. */
TEST(test_a_leader_without_datagrams_does_not_flap)
{
    for (size_t controls = 1; controls <= 3; controls += 2) {
        struct cluster cluster = {.seed = 11};
        start(&cluster, "first", &control_module, true);
        run_for(&cluster, 2000);
        for (size_t i = 1; i < 6; i++) {
            char name[24];
            snprintf(name, sizeof name, "n%zu", i);
            start(&cluster, name, i < controls ? &control_module : &host_module, false);
            run_for(&cluster, 500);
        }
        run_for(&cluster, 5000);
        size_t leader = leader_of(&cluster);
        uint64_t before = hm_node_view(cluster.nodes[0])->index;
        cluster.no_datagrams[leader] = true;
        run_for(&cluster, 120000);
        size_t other = leader == 1 ? 2 : 1;
        size_t at = controls > 1 ? other : leader;
        assert_in_range(hm_node_view(cluster.nodes[at])->index - before, 0, 4);
        assert_in_range(members(&cluster, at), 5, 6);
        finish(&cluster);
    }
}

/* A host's firewall admits only the control nodes, so every leader reaches the host but other
 * members do not. The host is removed once, and stays removed, even across restarts, until the
 * firewall is fixed. */
TEST(test_a_host_that_only_the_leader_reaches_stays_removed)
{
    for (size_t restarts = 0; restarts < 2; restarts++) {
        struct cluster cluster = {.seed = 9};
        start(&cluster, "first", &control_module, true);
        run_for(&cluster, 2000);
        for (size_t i = 1; i < 9; i++) {
            char name[24];
            snprintf(name, sizeof name, "h%zu", i);
            start(&cluster, name, &host_module, false);
        }
        run_for(&cluster, 5000);
        assert_int_equal(members(&cluster, 0), 9);
        cluster.no_datagrams[8] = true;
        cluster.friends[8] = 1;
        run_for(&cluster, 10000);
        uint64_t before = hm_node_view(cluster.nodes[0])->index;
        for (size_t i = 0; i < 6; i++) {
            run_for(&cluster, 20000);
            if (restarts) {
                hm_node_free(cluster.nodes[8]);
                boot(&cluster, 8);
            }
        }
        run_for(&cluster, 5000);
        assert_int_equal(members(&cluster, 0), 8);
        assert_int_equal(hm_node_view(cluster.nodes[0])->index, before);
        expect_refused(&cluster, 8, "members that would monitor it cannot");
        cluster.no_datagrams[8] = false;
        run_for(&cluster, 3000);
        assert_int_equal(members(&cluster, 0), 9);
        finish(&cluster);
    }
}

/* Most machines shut down gracefully. The first to return has a new address, and does not wait
 * for the others. */
TEST(test_a_moved_node_does_not_wait_for_offline_nodes)
{
    struct cluster cluster = {.seed = 11};
    start_seven(&cluster);
    start(&cluster, "h3", &host_module, false);
    start(&cluster, "h4", &host_module, false);
    run_for(&cluster, 5000);
    for (size_t i = 2; i < cluster.count; i++) {
        hm_node_stop(cluster.nodes[i], cluster.now);
        drain(&cluster, i);
    }
    run_for(&cluster, 500);
    for (size_t i = 2; i < cluster.count; i++) {
        cluster.dead[i] = true;
    }
    run_for(&cluster, 1000);
    hm_node_free(cluster.nodes[6]);
    cluster.configs[6].addr.port++;
    boot(&cluster, 6);
    run_for(&cluster, 3000);
    assert_true(hm_node_is_ready(cluster.nodes[6]));
    finish(&cluster);
}

/* Models a loose cable. A host is readmitted every time it returns, however often that happens. */
TEST(test_a_node_that_is_partitioned_again_and_again_is_admitted)
{
    struct cluster cluster = {.seed = 10};
    start_seven(&cluster);
    run_for(&cluster, 5000);
    for (size_t i = 0; i < 8; i++) {
        cluster.no_datagrams[6] = cluster.no_streams[6] = true;
        run_for(&cluster, 5000);
        assert_int_equal(members(&cluster, 0), 6);
        cluster.no_datagrams[6] = cluster.no_streams[6] = false;
        run_for(&cluster, 2000);
        assert_int_equal(members(&cluster, 0), 7);
    }
    finish(&cluster);
}

/* A member also sends a join to refresh its member list, and every join skips a whole window of
 * sequence numbers. A later request must not expire a request that is still open. */
TEST(test_a_join_of_a_member_expires_no_open_request)
{
    struct cluster cluster = {.seed = 12};
    const struct hm_message emit =
        HM_MSG(emit, .name = hm_bytes_of_text("deploy"), .timeout_ms = 5000);
    start_seven(&cluster);
    run_for(&cluster, 5000);
    const struct hm_view *view = cluster.nodes[leader_of(&cluster)]->view;
    uint64_t index = view->index;
    send_command(&cluster, 6, &emit);
    cluster.no_streams[0] = cluster.no_streams[1] = cluster.no_streams[2] = true;
    run_for(&cluster, 2 * DELAY_MS);
    cluster.no_streams[0] = cluster.no_streams[1] = cluster.no_streams[2] = false;
    assert_int_equal(view->index, index);
    (void)hm_outgoing_begin_session(cluster.nodes[6]);
    send_command(&cluster, 6, &emit);
    run_for(&cluster, 2000);
    assert_int_equal(view->index, index + 2);
    finish(&cluster);
}
