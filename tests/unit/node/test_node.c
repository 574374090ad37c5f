/* Tests complete nodes on a lossless network in virtual time: bootstrap, joins, announcements,
 * failures and leaves. The simulator tests the same operations with faults. */
#include "core/base/memory.h"
#include "core/node/control/member_removal_internal.h"
#include "core/node/runtime/io_queue.h"
#include "core/state/state.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- what is expected ---- */

TEST(test_seven_nodes_become_a_cluster)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    for (size_t i = 0; i < cluster.count; i++) {
        assert_int_equal(members(&cluster, i), 7);
        assert_true(hm_node_is_ready(cluster.nodes[i]));
    }
    assert_int_equal(instances(&cluster, 3, "web"), 2);
    assert_int_equal(instances(&cluster, 4, "web"), 2);
    finish(&cluster);
}

static size_t count_members(struct cluster *cluster, size_t number, bool all)
{
    struct hm_arena arena = {0};
    struct hm_message reply;
    send_command(cluster, number,
                 &(struct hm_message){.kind = HM_MSG_members_query, .members_query = {.all = all}});
    await_reply(cluster);
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&cluster->reply), HM_MSG_members_reply, &arena, &reply),
        HM_OK);
    size_t count = reply.members_reply.members_count;
    hm_arena_fini(&arena);
    return count;
}

/* Hosts admit other hosts and know only their neighbors. The control plane knows all members. */
TEST(test_hosts_admit_hosts)
{
    struct cluster cluster = {.rings = 1};
    start(&cluster, "c1", &control_module, true);
    for (size_t i = 1; i < 12; i++) {
        char name[8];
        snprintf(name, sizeof name, "h%zu", i);
        run_for(&cluster, 1000);
        cluster.door = i - 1;
        start(&cluster, name, &host_module, false);
    }
    run_for(&cluster, 5000);
    for (size_t i = 1; i < 12; i++) {
        assert_true(hm_node_is_ready(cluster.nodes[i]));
        assert_in_range(count_members(&cluster, i, false), 3, 8);
        assert_int_equal(count_members(&cluster, i, true), 12);
    }
    finish(&cluster);
}

/* A machine may run a thousand hosts, and every wakeup costs CPU time. */
TEST(test_an_idle_host_wakes_only_for_its_probes)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    cluster.wakes[6] = 0;
    run_for(&cluster, 8000);
    assert_in_range(cluster.wakes[6], 8, 16);
    cluster.dead[5] = true; /* reported repeatedly until it is removed */
    run_for(&cluster, 3000);
    assert_int_equal(members(&cluster, 3), 6);
    cluster.wakes[6] = 0;
    run_for(&cluster, 8000);
    assert_in_range(cluster.wakes[6], 8, 16);
    finish(&cluster);
}

TEST(test_failed_nodes_are_removed)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    cluster.dead[6] = true;
    run_for(&cluster, 2000);
    assert_int_equal(members(&cluster, 3), 6);
    assert_int_equal(instances(&cluster, 3, "web"), 1);
    assert_int_equal(instances(&cluster, 4, "web"), 1);
    finish(&cluster);
}

/* Stops a node gracefully, which announces that it intends to return. */
static void stop(struct cluster *cluster, size_t number)
{
    hm_node_stop(cluster->nodes[number], cluster->now);
    drain(cluster, number);
    run_for(cluster, 500);
    assert_true(cluster->stopped[number]);
    cluster->dead[number] = true;
}

/* Observers that started after the node stopped can only find it unreachable. The leader also
 * changes before the node returns. */
TEST(test_newcomers_do_not_end_a_grace)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    stop(&cluster, 6);
    start(&cluster, "h3", &host_module, false);
    start(&cluster, "h4", &host_module, false);
    start(&cluster, "h5", &host_module, false);
    start(&cluster, "h6", &host_module, false);
    run_for(&cluster, 10000);
    assert_int_equal(members(&cluster, 3), 11);
    cluster.dead[leader_of(&cluster)] = true;
    run_for(&cluster, 15000);
    assert_int_equal(members(&cluster, 3), 10);
    assert_int_equal(instances(&cluster, 3, "web"), 6);
    run_for(&cluster, 8000);
    assert_int_equal(members(&cluster, 3), 9);
    finish(&cluster);
}

static uint64_t joined_of(const struct cluster *cluster, size_t number)
{
    struct hm_id id = hm_node_id(cluster->nodes[number]);
    return hm_members_find(&hm_node_view(cluster->nodes[leader_of(cluster)])->members, &id)->joined;
}

/* Three nodes are offline for more events than the log retains. One node restarts from scratch.
 * The other two were only partitioned, and know neither what happened nor that they were
 * removed. */
TEST(test_a_node_that_was_offline_for_long_returns)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    uint64_t before = joined_of(&cluster, 6);
    cluster.dead[4] = cluster.dead[5] = cluster.dead[6] = true;
    run_for(&cluster, 40000);
    assert_int_equal(members(&cluster, 3), 4);
    for (size_t i = 0; i < HM_STATE_EVENTS_MAX + 100; i++) {
        send_command(
            &cluster, leader_of(&cluster),
            &(struct hm_message){.kind = HM_MSG_emit, .emit = {.name = hm_bytes_of_text("tick")}});
        if (i % 50 == 0) {
            run_for(&cluster, 10);
        }
    }
    hm_node_free(cluster.nodes[6]);
    boot(&cluster, 6);
    cluster.dead[4] = cluster.dead[5] = false;
    run_for(&cluster, 4000);
    for (size_t i = 0; i < cluster.count; i++) {
        assert_int_equal(members(&cluster, i), 7);
        assert_true(hm_node_is_ready(cluster.nodes[i]));
        assert_true(hm_node_view(cluster.nodes[i])->index > HM_STATE_EVENTS_MAX);
    }
    assert_true(joined_of(&cluster, 6) > before);
    assert_int_equal(instances(&cluster, 3, "web"), 2);
    assert_int_equal(instances(&cluster, 4, "web"), 2);
    finish(&cluster);
}

static void send_to_leader(struct cluster *cluster, size_t from, const struct hm_message *message)
{
    size_t leader = leader_of(cluster);
    struct hm_peer peer = {hm_node_id(cluster->nodes[leader]), addr_of(leader)};
    hm_io_queue_send(cluster->nodes[from], &peer, message);
    drain(cluster, from);
}

/* All possible observers of the last node send late reports about its previous incarnation. */
static void report_late(struct cluster *cluster, uint64_t joined, uint64_t boot)
{
    uint64_t mark = hm_member_removal_mark_of(joined, &cluster->configs[6].addr);
    for (size_t i = 0; i < 6; i++) {
        send_to_leader(cluster, i,
                       &HM_MSG(report, .target = hm_node_id(cluster->nodes[6]),
                               .incarnation = boot << 32, .joined = mark, .gone = true));
    }
}

/* A node is removed and rejoins, with or without a restart. Late reports must not remove it
 * again. */
static void come_back_to_late_reports(bool restarts, bool knows_joined)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    uint64_t joined = joined_of(&cluster, 6);
    cluster.dead[6] = true;
    run_for(&cluster, 2000);
    assert_int_equal(members(&cluster, 3), 6);
    if (restarts) {
        hm_node_free(cluster.nodes[6]);
        boot(&cluster, 6);
    }
    cluster.dead[6] = false;
    run_for(&cluster, 4000);
    assert_int_equal(members(&cluster, 3), 7);
    assert_true(joined_of(&cluster, 6) > joined);
    report_late(&cluster, knows_joined ? joined : 0, 1);
    uint64_t index = hm_node_view(cluster.nodes[leader_of(&cluster)])->index;
    run_for(&cluster, 2000);
    assert_int_equal(members(&cluster, 3), 7);
    /* The node was not removed and readmitted. */
    assert_int_equal(hm_node_view(cluster.nodes[leader_of(&cluster)])->index, index);
    finish(&cluster);
}

/* A learner that was removed while unresponsive gets no more messages from the leader. Another
 * control node notifies it of the removal. */
TEST(test_a_learner_that_was_removed_returns)
{
    struct cluster cluster = {.rings = 1}; /* it watches no control node */
    start_seven(&cluster);
    size_t learner = start(&cluster, "c4", &control_module, false);
    run_for(&cluster, 5000);
    cluster.dead[learner] = true;
    cluster.configs[learner].addr.port++; /* drop its packets without a refusal */
    run_for(&cluster, 10000);
    assert_int_equal(members(&cluster, 0), 7);
    cluster.configs[learner].addr.port--;
    cluster.dead[learner] = false;
    run_for(&cluster, 20000);
    assert_int_equal(members(&cluster, 0), 8);
    finish(&cluster);
}

TEST(test_late_reports_of_an_earlier_boot_are_ignored)
{
    come_back_to_late_reports(true, false);
}

TEST(test_late_reports_of_an_earlier_membership_are_ignored)
{
    come_back_to_late_reports(false, true);
}

static size_t holders_of(const struct cluster *cluster, size_t number)
{
    size_t count = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        count += !cluster->dead[i] && cluster->held[i][number];
    }
    return count;
}

/* Starts seven nodes, and restarts the last node. Returns the leader's state. */
static struct hm_member_removal *start_and_restart(struct cluster *cluster)
{
    start_seven(cluster);
    stop(cluster, 6);
    hm_node_free(cluster->nodes[6]);
    boot(cluster, 6);
    run_for(cluster, 1000);
    return cluster->nodes[leader_of(cluster)]->member_removal;
}

/* A node returns from a planned stop. Some observers missed the stop notice, and only saw the
 * node offline. The cluster may be large enough for a roll call. */
TEST(test_late_reports_of_an_absence_are_ignored)
{
    for (unsigned variant = 0; variant < 4; variant++) {
        struct cluster cluster = {0};
        start_and_restart(&cluster)->roll_call.config.inquiries_min = variant / 2 ? 6 : 7;
        uint64_t joined = joined_of(&cluster, 6);
        report_late(&cluster, joined, variant % 2);
        run_for(&cluster, 2000);
        assert_int_equal(members(&cluster, 3), 7);
        assert_int_equal(joined_of(&cluster, 6), joined);
        finish(&cluster);
    }
}

/* The first suspicion comes from a new observer, which does not know the node's boot. */
TEST(test_a_pause_after_a_restart_has_a_grace_period)
{
    struct cluster cluster = {0};
    start_and_restart(&cluster)->decision.config.grace_ms = HM_UNRESPONSIVE_GRACE_MS;
    for (size_t i = 0; i < 6; i++) {
        cluster.broken_links[i][6] = cluster.broken_links[6][i] = true;
    }
    send_to_leader(&cluster, 5,
                   &HM_MSG(suspect, .target = hm_node_id(cluster.nodes[6]), .suspected = true,
                           .target_addr = addr_of(6), .by = hm_node_id(cluster.nodes[5])));
    run_for(&cluster, HM_UNRESPONSIVE_GRACE_MS);
    assert_int_equal(members(&cluster, 3), 7);
    run_for(&cluster, 5000);
    assert_int_equal(members(&cluster, 3), 6);
    finish(&cluster);
}

/* Streams to a process close when it crashes, long before the next probe. */
TEST(test_a_peer_with_an_open_stream_detects_a_crash)
{
    for (size_t victim = 3; victim < 7; victim++) {
        struct cluster cluster = {0};
        start_seven(&cluster);
        for (size_t i = 0; i < cluster.count; i++) {
            assert_in_range(holders_of(&cluster, i), 1, 2);
        }
        hm_ms since = cluster.now;
        cluster.dead[victim] = true;
        for (size_t i = 0; i < cluster.count; i++) {
            struct hm_addr addr = addr_of(victim);
            if (!cluster.dead[i] && cluster.held[i][victim]) {
                hm_node_stream_down(cluster.nodes[i], cluster.now, &addr, HM_IO);
                drain(&cluster, i);
            }
        }
        while (members(&cluster, victim == 3 ? 4 : 3) == 7 && cluster.now < since + 2000) {
            step(&cluster);
        }
        assert_true(cluster.now < since + 200);
        run_for(&cluster, 1000);
        assert_int_equal(holders_of(&cluster, victim), 0);
        for (size_t i = 0; i < cluster.count; i++) {
            assert_true(cluster.dead[i] || holders_of(&cluster, i) > 0);
        }
        finish(&cluster);
    }
}

TEST(test_a_dead_leader_is_followed_by_another)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t old = leader_of(&cluster);
    cluster.dead[old] = true;
    run_for(&cluster, 5000);
    size_t leader = leader_of(&cluster);
    assert_int_not_equal(leader, old);
    assert_int_equal(members(&cluster, 3), 6);
    finish(&cluster);
}

TEST(test_without_quorum_nothing_is_removed)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    cluster.dead[1] = cluster.dead[2] = true;
    run_for(&cluster, 200);
    cluster.dead[6] = true;
    run_for(&cluster, 20000);
    assert_int_equal(members(&cluster, 3), 7);
    assert_int_equal(instances(&cluster, 3, "web"), 2);
    finish(&cluster);
}

#define ANNOUNCE_TIMEOUT_MS 5000u

static void send_announce(struct cluster *cluster, size_t number, uint16_t port)
{
    struct hm_buf bytes = {0};
    hm_message_encode(&bytes,
                      &(struct hm_message){.kind = HM_MSG_announce,
                                           .announce = {.call = 5,
                                                        .service = hm_name_of("api"),
                                                        .port = port,
                                                        .timeout_ms = ANNOUNCE_TIMEOUT_MS}});
    hm_buf_clear(&cluster->reply);
    hm_node_control(cluster->nodes[number], cluster->now, 1, hm_buf_view(&bytes));
    drain(cluster, number);
    hm_buf_fini(&bytes);
}

static const struct hm_change_report *await_report(struct cluster *cluster, struct hm_arena *arena,
                                                   struct hm_message *out)
{
    for (hm_ms until = cluster->now + 6000; cluster->reply.size == 0 && cluster->now < until;) {
        step(cluster);
    }
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&cluster->reply), HM_MSG_change_report, arena, out),
        HM_OK);
    return &out->change_report;
}

static const struct hm_change_report *announce_on(struct cluster *cluster, size_t number,
                                                  struct hm_arena *arena, struct hm_message *out)
{
    send_announce(cluster, number, 9000);
    return await_report(cluster, arena, out);
}

static bool is_suspect(const struct cluster *cluster, size_t consumer, size_t host)
{
    struct hm_id id = hm_node_id(cluster->nodes[host]);
    return hm_catalog_host(hm_node_catalog(cluster->nodes[consumer]), &id)->suspect_until != 0;
}

/* Without a quorum, the host cannot be removed, so consumers prefer other hosts while it is
 * offline. */
TEST(test_suspicion_reaches_consumers)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    cluster.dead[1] = cluster.dead[2] = cluster.dead[6] = true;
    for (int i = 0; i < 10; i++) {
        run_for(&cluster, 4000);
        assert_true(is_suspect(&cluster, 3, 6) && is_suspect(&cluster, 4, 6));
        assert_false(is_suspect(&cluster, 3, 5) || is_suspect(&cluster, 4, 5));
        assert_int_equal(instances(&cluster, 3, "web"), 2);
    }
    cluster.dead[6] = false;
    run_for(&cluster, 4000);
    assert_false(is_suspect(&cluster, 3, 6) || is_suspect(&cluster, 4, 6));
    finish(&cluster);
}

/* There are more consumers than an observer notifies directly, and one relay is down. */
TEST(test_suspicion_reaches_any_number_of_consumers)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    while (cluster.count < NODES_MAX) {
        char name[24];
        snprintf(name, sizeof name, "d%zu", cluster.count);
        start(&cluster, name, &dns_module, false);
    }
    run_for(&cluster, 5000);
    cluster.dead[1] = cluster.dead[2] = cluster.dead[4] = cluster.dead[6] = true;
    run_for(&cluster, 4000);
    for (size_t i = 3; i < NODES_MAX; i++) {
        if (i != 4 && i != 5 && i != 6) {
            assert_true(is_suspect(&cluster, i, 6));
        }
    }
    finish(&cluster);
}

TEST(test_an_announcement_is_reported)
{
    struct cluster cluster = {0};
    struct hm_arena arena = {0};
    struct hm_message message;
    start_seven(&cluster);
    hm_ms before = cluster.now;
    const struct hm_change_report *report = announce_on(&cluster, 5, &arena, &message);
    assert_int_equal(report->status, HM_OK);
    assert_true(report->index > 0);
    assert_int_equal(report->call, 5);
    assert_int_equal(report->serving_count, 1);
    assert_int_equal(report->serving[0].served, 2);
    assert_int_equal(report->serving[0].total, 2);
    assert_true(cluster.now - before < 50);
    assert_int_equal(instances(&cluster, 3, "api"), 1);
    assert_int_equal(instances(&cluster, 3, "web"), 1);
    hm_arena_fini(&arena);
    finish(&cluster);
}

/* If the control node that is queried for the consumer list has just died, the next control node
 * is queried immediately. */
TEST(test_a_report_waits_for_no_dead_control_node)
{
    for (size_t dead = 0; dead < 3; dead++) {
        struct cluster cluster = {0};
        struct hm_arena arena = {0};
        struct hm_message message;
        start_seven(&cluster);
        if (dead != leader_of(&cluster)) {
            cluster.dead[dead] = true; /* its machine refuses */
            hm_ms since = cluster.now;
            const struct hm_change_report *report = announce_on(&cluster, 5, &arena, &message);
            assert_int_equal(report->status, HM_OK);
            assert_in_range(cluster.now - since, 0, 100);
        }
        hm_arena_fini(&arena);
        finish(&cluster);
    }
}

TEST(test_a_change_waits_only_for_the_election)
{
    for (hm_ms more = 0; more < 300; more += 25) {
        struct cluster cluster = {0};
        struct hm_arena arena = {0};
        struct hm_message message;
        start_seven(&cluster);
        run_for(&cluster, more);
        cluster.dead[leader_of(&cluster)] = true;
        hm_ms before = cluster.now;
        const struct hm_change_report *report = announce_on(&cluster, 5, &arena, &message);
        assert_int_equal(report->status, HM_OK);
        assert_true(report->index > 0);
        assert_true(cluster.now - before < 800);
        hm_arena_fini(&arena);
        finish(&cluster);
    }
}

TEST(test_announce_succeeds_if_the_quorum_returns_within_the_timeout)
{
    struct cluster cluster = {0};
    struct hm_arena arena = {0};
    struct hm_message message;
    start_seven(&cluster);
    cluster.dead[1] = cluster.dead[2] = true;
    run_for(&cluster, 1000);
    send_announce(&cluster, 5, 9000);
    run_for(&cluster, ANNOUNCE_TIMEOUT_MS / 2);
    cluster.dead[1] = cluster.dead[2] = false;
    const struct hm_change_report *report = await_report(&cluster, &arena, &message);
    assert_int_equal(report->status, HM_OK);
    assert_true(report->index > 0);
    hm_arena_fini(&arena);
    finish(&cluster);
}

TEST(test_without_quorum_a_change_is_pushed)
{
    struct cluster cluster = {0};
    struct hm_arena arena = {0};
    struct hm_message message;
    start_seven(&cluster);
    cluster.dead[1] = cluster.dead[2] = true;
    run_for(&cluster, 1000);
    hm_ms before = cluster.now;
    const struct hm_change_report *report = announce_on(&cluster, 5, &arena, &message);
    assert_int_equal(report->status, HM_NOT_COMMITTED);
    assert_in_range(cluster.now - before, ANNOUNCE_TIMEOUT_MS, ANNOUNCE_TIMEOUT_MS + 100);
    assert_int_equal(report->index, 0);
    assert_int_equal(report->serving[0].served, 2);
    assert_int_equal(instances(&cluster, 4, "api"), 1);
    /* A control node, whose log lacks the service, queries a consumer that received the push. */
    send_command(&cluster, 0,
                 &HM_MSG(instances_page_query, .services = &(struct hm_label){hm_name_of("api")},
                         .services_count = 1));
    await_reply(&cluster);
    assert_int_equal(hm_message_decode_only(hm_buf_view(&cluster.reply), HM_MSG_instances_page,
                                            &arena, &message),
                     HM_OK);
    assert_int_equal(message.instances_page.instances_count, 1);
    hm_arena_fini(&arena);
    finish(&cluster);
}

/* Known services stay available, even from a restarted consumer without peers. */
TEST(test_a_consumer_restarts_without_a_quorum)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    cluster.dead[4] = true;
    run_for(&cluster, 5000);
    cluster.dead[1] = cluster.dead[2] = true;
    run_for(&cluster, 2000);
    hm_node_free(cluster.nodes[3]);
    boot(&cluster, 3);
    run_for(&cluster, 5000);
    assert_int_equal(instances(&cluster, 3, "web"), 2);
    finish(&cluster);
}

TEST(test_a_taken_name_is_refused)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t twin = start(&cluster, "h1", &host_module, false);
    run_for(&cluster, 3000);
    assert_false(hm_node_is_ready(cluster.nodes[twin]));
    assert_int_equal(members(&cluster, 0), 7);
    /* The name becomes free when the first node is removed. */
    cluster.dead[5] = true;
    run_for(&cluster, 15000);
    assert_true(hm_node_is_ready(cluster.nodes[twin]));
    finish(&cluster);
}

/* Every node lists all nodes under `join`, including itself at varying positions. No node
 * bootstraps. */
TEST(test_a_node_that_awaits_admission_backs_off)
{
    struct cluster cluster = {0};
    for (size_t i = 0; i < 3; i++) {
        char name[] = {'c', (char)('1' + i), '\0'};
        start(&cluster, name, &control_module, false);
        hm_node_free(cluster.nodes[i]);
        struct hm_node_config *config = &cluster.configs[i];
        config->join_count = 3;
        for (size_t j = 0; j < 3; j++) {
            config->join[j] = addr_of(j);
        }
        boot(&cluster, i);
    }
    run_for(&cluster, 20000);
    assert_in_range(cluster.sent, 3 * 4, 3 * 100);
    finish(&cluster);
}

/* A node restarts after SIGTERM without a quorum, and remains a member throughout. */
TEST(test_a_restart_needs_no_quorum)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    cluster.dead[1] = cluster.dead[2] = true;
    hm_node_stop(cluster.nodes[5], cluster.now);
    drain(&cluster, 5);
    run_for(&cluster, 1000);
    assert_true(cluster.stopped[5]);
    struct hm_id id = hm_node_id(cluster.nodes[5]);
    hm_node_free(cluster.nodes[5]);
    boot(&cluster, 5);
    run_for(&cluster, 3000);
    struct hm_id same = hm_node_id(cluster.nodes[5]);
    assert_true(hm_id_equal(&id, &same));
    assert_true(hm_node_is_ready(cluster.nodes[5]));
    /* Its new boot reached the consumers by the push alone. */
    const struct hm_catalog_host *host = hm_catalog_host(hm_node_catalog(cluster.nodes[4]), &id);
    assert_int_equal(host->version.boot, 2);
    assert_int_equal(host->committed.boot, 1);
    finish(&cluster);
}

/* The node waits a while for disk space. It then stops, and reports that unwritten data is lost. */
TEST(test_a_full_disk_does_not_keep_a_node_from_stopping)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    for (size_t i = 0; i < 2; i++) {
        bool heals = i == 0;
        size_t late = start(&cluster, heals ? "healing" : "full", &host_module, false);
        cluster.full[late] = true; /* it cannot persist which cluster admits it */
        run_for(&cluster, 1000);
        hm_node_stop(cluster.nodes[late], cluster.now);
        drain(&cluster, late);
        run_for(&cluster, 1500);
        assert_false(cluster.stopped[late]);
        cluster.full[late] = !heals;
        run_for(&cluster, 3000);
        assert_true(cluster.stopped[late]);
        assert_int_equal(cluster.ends[late], heals ? HM_OK : HM_NO_SPACE);
    }
    finish(&cluster);
}

/* A change that could not be persisted is served and committed, but the reply reports the
 * failure. The same command succeeds once there is space. */
TEST(test_a_change_that_is_not_durable_does_not_succeed)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    for (size_t i = 0; i < 3; i++) {
        struct hm_arena arena = {0};
        struct hm_message message;
        bool full = i == 1;
        cluster.full[5] = full;
        const struct hm_change_report *report = announce_on(&cluster, 5, &arena, &message);
        assert_int_equal(report->status, full ? HM_NO_SPACE : HM_OK);
        assert_int_equal(report->reason.size != 0, full);
        assert_int_not_equal(report->index, 0);
        assert_int_equal(instances(&cluster, 3, "api"), 1);
        assert_true(report->took_us < 1000000);
        hm_arena_fini(&arena);
    }
    finish(&cluster);
}

/* A host is served even if it crashes with a full disk, or is new and has a full disk. Without a
 * clock, the crashed host would reuse its previous boot number, which is forbidden. */
TEST(test_a_full_disk_keeps_no_host_out_of_service)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    for (size_t i = 0; i < 2; i++) {
        bool has_clock = i == 0;
        cluster.full[5] = true;
        cluster.dead[5] = true;
        run_for(&cluster, 10000);
        assert_int_equal(instances(&cluster, 3, "web"), 1);
        hm_node_free(cluster.nodes[5]);
        cluster.configs[5].boot_min = has_clock ? (cluster.now + 1000000) / 1000 : 0;
        boot(&cluster, 5);
        run_for(&cluster, 5000);
        assert_int_equal(instances(&cluster, 3, "web"), has_clock ? 2 : 1);
        cluster.full[5] = false;
        run_for(&cluster, 5000);
        assert_int_equal(instances(&cluster, 3, "web"), 2);
    }
    cluster.full[cluster.count] = true;
    start(&cluster, "new", &host_module, false);
    run_for(&cluster, 5000);
    assert_int_equal(instances(&cluster, 3, "web"), 3);
    finish(&cluster);
}

/* A control node without contact to the leader learns of no new members, and must not reject
 * them. */
TEST(test_a_node_that_follows_no_log_refuses_no_new_member)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    cluster.no_streams[(leader_of(&cluster) + 1) % 3] = true;
    run_for(&cluster, 5000);
    size_t late = start(&cluster, "host-late", &host_module, false);
    run_for(&cluster, 3000);
    for (hm_ms until = cluster.now + 30000; cluster.now < until; step(&cluster)) {
        assert_true(hm_node_is_ready(cluster.nodes[late]));
    }
    finish(&cluster);
}

/* From a control node, a consumer, another host, and the host itself. */
TEST(test_a_host_is_queried_for_its_checks_anywhere)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    struct hm_message query = {.kind = HM_MSG_checks_query,
                               .checks_query = {.host = hm_name_of("h1")}};
    for (size_t i = 0; i < cluster.count; i++) {
        send_command(&cluster, i, &query);
        await_reply(&cluster);
        expect_answer(&cluster, HM_NOT_FOUND, "node h1 runs no health checks");
    }
    finish(&cluster);
}

/* The join reply was lost, possibly with the leader. All other nodes see the node as a member,
 * and any of them can confirm that. */
TEST(test_an_admitted_node_is_notified_without_a_quorum)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t late = start(&cluster, "host-late", &host_module, false);
    run_for(&cluster, 2);
    cluster.dead[late] = true; /* its join request has been sent */
    hm_ms until = cluster.now + 200;
    while (members(&cluster, 1) < 8 && cluster.now < until) {
        step(&cluster);
    }
    assert_int_equal(members(&cluster, 1), 8);
    cluster.dead[late] = false;
    cluster.dead[1] = cluster.dead[2] = true;
    run_for(&cluster, 3000);
    assert_true(hm_node_is_ready(cluster.nodes[late]));
    finish(&cluster);
}

/* Simulates kill -9: all streams to the node are reset immediately. */
static void kill_node(struct cluster *cluster, size_t number)
{
    cluster->dead[number] = true;
    for (size_t i = 0; i < cluster->count; i++) {
        if (!cluster->dead[i]) {
            hm_node_stream_down(cluster->nodes[i], cluster->now, &cluster->configs[number].addr,
                                HM_IO);
            drain(cluster, i);
        }
    }
}

/* The exception is a split vote, which happens about one time in forty. */
TEST(test_a_dead_leader_is_hardly_noticed)
{
    size_t twice = 0;
    for (uint64_t seed = 0; seed < 10; seed++) {
        struct cluster cluster = {.seed = seed * 77777};
        struct hm_arena arena = {0};
        struct hm_message message;
        start_seven(&cluster);
        kill_node(&cluster, leader_of(&cluster));
        hm_ms before = cluster.now;
        const struct hm_change_report *report = announce_on(&cluster, 5, &arena, &message);
        assert_int_equal(report->status, HM_OK);
        assert_true(report->index > 0);
        if (getenv("HM_TEST_LOG")) {
            printf("gap %llu ms\n", (unsigned long long)(cluster.now - before));
        }
        assert_true(cluster.now - before < 800);
        twice += cluster.now - before >= 250;
        hm_arena_fini(&arena);
        finish(&cluster);
    }
    assert_in_range(twice, 0, 1);
}

/* A config that the log rejects is resubmitted, but with a delay. */
TEST(test_a_refused_config_is_not_offered_in_a_loop)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    cluster.warnings = 0;
    send_announce(&cluster, 5, PORT_OF_HUGE);
    run_for(&cluster, 5000);
    assert_in_range(cluster.warnings, 1, 6);
    finish(&cluster);
}

/* The data directory is several starts old, and no clock lifts the boot number past those
 * starts. */
TEST(test_an_older_copy_does_not_query_in_a_loop)
{
    struct cluster cluster = {0};
    struct hm_buf copy = {0};
    start_seven(&cluster);
    hm_buf_append(&copy, cluster.identities[5].data, cluster.identities[5].size);
    for (unsigned i = 0; i < 4; i++) {
        if (i == 3) {
            hm_buf_clear(&cluster.identities[5]);
            hm_buf_append(&cluster.identities[5], copy.data, copy.size);
            cluster.warnings = 0;
        }
        hm_node_free(cluster.nodes[5]);
        boot(&cluster, 5);
        run_for(&cluster, 3000);
    }
    assert_in_range(cluster.warnings, 2, 6);
    hm_buf_fini(&copy);
    finish(&cluster);
}

TEST(test_pending_changes_are_bounded)
{
    struct cluster cluster = {0};
    struct hm_arena arena = {0};
    struct hm_message message;
    start_seven(&cluster);
    for (int i = 0; i < 300; i++) {
        send_announce(&cluster, 5, 9000);
    }
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&cluster.reply), HM_MSG_answer, &arena, &message),
        HM_OK);
    assert_int_equal(message.answer.status, HM_FULL);
    /* A client that disconnects frees its slot. */
    hm_node_control_closed(cluster.nodes[5], cluster.now, 1);
    run_for(&cluster, 10);
    assert_int_equal(announce_on(&cluster, 5, &arena, &message)->status, HM_OK);
    hm_arena_fini(&arena);
    finish(&cluster);
}

TEST(test_a_refusal_stays_one_line_of_the_log)
{
    struct cluster cluster = {0};
    struct hm_buf payload = {0};
    start_seven(&cluster);
    struct hm_addr from = addr_of(9);
    hm_buf_append(&payload, peer_id(9).bytes, 16);
    hm_put_u8(&payload, 4);
    hm_buf_append(&payload, from.ip, 4);
    hm_put_varint(&payload, from.port);
    hm_message_encode(
        &payload, &(struct hm_message){.kind = HM_MSG_refusal,
                                       .refusal = {.reason = hm_bytes_of_text("no\nlevel=error")}});
    cluster.warnings = 0;
    receive_frame(cluster.nodes[5], cluster.now, &from, true, 0, hm_buf_view(&payload));
    drain(&cluster, 5);
    assert_int_equal(cluster.warnings, 1);
    hm_buf_fini(&payload);
    finish(&cluster);
}

/* Sends a command for a role that this node does not have. */
static void request_forget(struct cluster *cluster, size_t number, const char *answer)
{
    struct hm_buf bytes = {0};
    hm_message_encode(&bytes,
                      &HM_MSG(role_call, .call = 9, .role = hm_name_of("dns"), .number = 124));
    hm_buf_clear(&cluster->reply);
    hm_node_control(cluster->nodes[number], cluster->now, 1, hm_buf_view(&bytes));
    drain(cluster, number);
    hm_buf_fini(&bytes);
    for (hm_ms until = cluster->now + 6000; cluster->reply.size == 0 && cluster->now < until;) {
        step(cluster);
    }
    hm_put_u8(&cluster->reply, 0);
    if (!strstr((const char *)cluster->reply.data + 4, answer)) {
        fail_msg("node %zu: no %s in its answer", number, answer);
    }
}

TEST(test_role_commands_are_forwarded_to_a_node_with_the_role)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t unknown_peer = start(&cluster, "x1", &control_module, false); /* knows few members */
    run_for(&cluster, 3000);
    for (size_t i = 0; i < cluster.count; i++) {
        request_forget(&cluster, i, "d");
    }
    cluster.dead[3] = true; /* not detected yet */
    for (size_t i = 0; i < cluster.count; i++) {
        if (!cluster.dead[i]) {
            request_forget(&cluster, i, "d2");
        }
    }
    cluster.dead[4] = true;
    run_for(&cluster, 5000);
    request_forget(&cluster, 0, "no member has the dns role");
    request_forget(&cluster, 5, "no member has the dns role");
    request_forget(&cluster, unknown_peer, "no member has the dns role");
    finish(&cluster);
}
