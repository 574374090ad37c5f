/* Tests hosts, consumers and voters that leave, even if no control plane confirms the leave. */
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/outgoing_requests.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void leave(struct cluster *cluster, size_t number)
{
    send_command(cluster, number, &(struct hm_message){.kind = HM_MSG_leave, .leave = {.call = 1}});
    run_for(cluster, 12000);
    assert_true(cluster->stopped[number]);
    cluster->dead[number] = true;
}

/* Returns the value of a `status` field. */
static int fact_of(struct cluster *cluster, size_t number, const char *key)
{
    struct hm_arena arena = {0};
    struct hm_message reply;
    char text[32] = "";
    send_command(cluster, number, &(struct hm_message){.kind = HM_MSG_status_query});
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&cluster->reply), HM_MSG_status_reply, &arena, &reply),
        HM_OK);
    for (uint32_t i = 0; i < reply.status_reply.details_count; i++) {
        const struct hm_pair *fact = &reply.status_reply.details[i];
        if (hm_bytes_equal(fact->key, hm_bytes_of_text(key))) {
            snprintf(text, sizeof text, "%.*s", (int)fact->value.size,
                     (const char *)fact->value.data);
        }
    }
    assert_true(text[0] != 0);
    hm_arena_fini(&arena);
    return atoi(text);
}

struct verdict {
    char text[512];
};

static struct verdict verdict_of(struct cluster *cluster, size_t number)
{
    struct hm_arena arena = {0};
    struct hm_message reply;
    struct verdict out;
    send_command(cluster, number, &(struct hm_message){.kind = HM_MSG_status_query});
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&cluster->reply), HM_MSG_status_reply, &arena, &reply),
        HM_OK);
    snprintf(out.text, sizeof out.text, "%.*s", (int)reply.status_reply.verdict.size,
             (const char *)reply.status_reply.verdict.data);
    hm_arena_fini(&arena);
    return out;
}

static void expect_status(struct cluster *cluster, size_t number, const char *begins)
{
    assert_memory_equal(verdict_of(cluster, number).text, begins, strlen(begins));
}

static void expect_advice(struct cluster *cluster, size_t number, const char *part)
{
    assert_non_null(strstr(verdict_of(cluster, number).text, part));
}

/* With one of three voters lost, the next failure would block all changes. Every control node
 * reports this until the voter is replaced. */
TEST(test_a_lost_voter_is_named)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t leader = leader_of(&cluster);
    size_t lost = (leader + 1) % 3;
    size_t other = (leader + 2) % 3;
    char part[100];
    assert_string_equal(verdict_of(&cluster, leader).text, "healthy");
    cluster.no_datagrams[lost] = true; /* a firewall lets streams through */
    run_for(&cluster, 10000);
    expect_advice(&cluster, leader, "was not admitted as a member");
    cluster.dead[lost] = true;
    run_for(&cluster, 30000);
    snprintf(part, sizeof part, "control node %s (", cluster.configs[lost].name.text);
    expect_advice(&cluster, leader, part);
    expect_advice(&cluster, other, part);
    expect_advice(&cluster, other, "join another machine");
    start(&cluster, "new", &control_module, false);
    run_for(&cluster, 5000);
    assert_string_equal(verdict_of(&cluster, leader).text, "healthy");
    assert_int_equal(fact_of(&cluster, leader, "control.voters"), 3);
    leave(&cluster, other);
    expect_advice(&cluster, leader, "there are only 2 voters");
    finish(&cluster);
}

/* One control node leaves while a second is permanently lost. The remaining node continues
 * alone. */
TEST(test_a_voter_leaves_while_another_is_lost)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t leader = leader_of(&cluster);
    cluster.dead[(leader + 1) % 3] = true;
    run_for(&cluster, 5000);
    leave(&cluster, (leader + 2) % 3);
    size_t count = members(&cluster, leader);
    start(&cluster, "late", &host_module, false);
    run_for(&cluster, 5000);
    assert_int_equal(members(&cluster, leader), count + 1);
    assert_int_equal(fact_of(&cluster, leader, "control.voters"), 1);
    finish(&cluster);
}

/* A voter that restarts without the control role keeps its vote until another control node can
 * replace it. */
TEST(test_a_voter_without_its_role_is_replaced)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t leader = leader_of(&cluster);
    size_t changed = (leader + 1) % 3;
    hm_data_put_identity(&cluster.identities[changed],
                         &(struct hm_node_identity){.id = hm_node_id(cluster.nodes[changed]),
                                                    .name = cluster.configs[changed].name,
                                                    .cluster = cluster.cluster_ids[changed],
                                                    .boot = 100,
                                                    .addr = cluster.configs[changed].addr});
    hm_node_free(cluster.nodes[changed]);
    cluster.modules[changed][0] = &host_module;
    cluster.configs[changed].roles[0] = hm_name_of("host");
    boot(&cluster, changed);
    run_for(&cluster, 5000);
    assert_int_equal(members(&cluster, leader), 7);
    assert_int_equal(fact_of(&cluster, leader, "control.voters"), 3);
    expect_advice(&cluster, leader, "runs without the control role: add the role again");
    size_t fresh = start(&cluster, "new", &control_module, false);
    run_for(&cluster, 5000);
    assert_string_equal(verdict_of(&cluster, leader).text, "healthy");
    assert_int_equal(fact_of(&cluster, leader, "control.voters"), 3);
    assert_int_equal(fact_of(&cluster, leader, "control.learners"), 0);
    cluster.dead[3 - leader - changed] = true;
    run_for(&cluster, 5000);
    assert_int_equal(members(&cluster, fresh), 7); /* committed by the two remaining voters */
    finish(&cluster);
}

/* A learner may be promoted just as the voter that it replaces returns. Four voters tolerate no
 * more failures than three, and need a larger quorum. */
TEST(test_an_even_number_of_voters_ends)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    start(&cluster, "new", &control_module, false);
    run_for(&cluster, 5000);
    size_t leader = leader_of(&cluster);
    for (hm_ms away = 10000; away < 60000; away += 5000) {
        size_t lost = (leader + 1) % 3;
        cluster.dead[lost] = cluster.dead[(leader + 2) % 3] = true;
        run_for(&cluster, away);
        cluster.dead[lost] = cluster.dead[(leader + 2) % 3] = false;
        run_for(&cluster, 30000);
        assert_int_equal(fact_of(&cluster, leader_of(&cluster), "control.voters"), 3);
    }
    finish(&cluster);
}

TEST(test_any_node_can_leave)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    const size_t leavers[] = {6, 4, leader_of(&cluster)};
    for (size_t i = 0; i < 3; i++) {
        leave(&cluster, leavers[i]);
    }
    assert_int_equal(members(&cluster, 3), 4);
    assert_int_equal(instances(&cluster, 3, "web"), 1);
    leader_of(&cluster);
    finish(&cluster);
}

/* There are never exactly two voters, so this cluster has one voter and one learner, which takes
 * over. */
TEST(test_the_only_voter_can_leave)
{
    struct cluster cluster = {0};
    start(&cluster, "c1", &control_module, true);
    start(&cluster, "c2", &control_module, false);
    start(&cluster, "d1", &dns_module, false);
    run_for(&cluster, 15000);
    assert_int_equal(fact_of(&cluster, 0, "control.voters"), 1);
    leave(&cluster, 0);
    assert_true(hm_node_is_leader(cluster.nodes[1]));
    assert_int_equal(members(&cluster, 2), 2);
    assert_int_equal(fact_of(&cluster, 1, "control.voters"), 1);
    assert_int_equal(fact_of(&cluster, 1, "control.learners"), 0);
    finish(&cluster);
}

/* A learner whose only voter is dead could never be readmitted, so it remains a member and keeps
 * serving. */
TEST(test_a_learner_without_voters_remains_a_member)
{
    struct cluster cluster = {0};
    start(&cluster, "c1", &control_module, true);
    start(&cluster, "c2", &control_module, false);
    run_for(&cluster, 15000);
    assert_int_equal(fact_of(&cluster, 1, "control.voters"), 1);
    cluster.dead[0] = true;
    for (int i = 0; i < 30; i++) {
        run_for(&cluster, 1000);
        assert_true(hm_node_is_ready(cluster.nodes[1]));
    }
    expect_status(&cluster, 1, "degraded: the control plane has no quorum");
    cluster.dead[0] = false;
    run_for(&cluster, 5000);
    assert_string_equal(verdict_of(&cluster, 1).text, "healthy");
    finish(&cluster);
}

/* Two administrators retire the last control nodes at the same time: one of them stays. */
TEST(test_not_all_control_nodes_can_leave_at_once)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    for (size_t i = 0; i < 3; i++) {
        send_command(&cluster, i, &(struct hm_message){.kind = HM_MSG_leave, .leave = {.call = 1}});
    }
    run_for(&cluster, 12000);
    assert_int_equal(cluster.stopped[0] + cluster.stopped[1] + cluster.stopped[2], 2);
    size_t left = cluster.stopped[0] ? cluster.stopped[1] ? 2 : 1 : 0;
    assert_string_equal(verdict_of(&cluster, left).text, "healthy");
    assert_int_equal(members(&cluster, left), 5);
    assert_int_equal(fact_of(&cluster, left, "control.voters"), 1);
    finish(&cluster);
}

/* A voter that leaves loses its vote, regardless of how many hosts left before it. */
TEST(test_leaves_of_hosts_hide_no_voter)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    for (int i = 0; i < 66; i++) {
        leave(&cluster, 6);
        hm_node_free(cluster.nodes[6]);
        cluster.stopped[6] = false;
        hm_buf_clear(&cluster.identities[6]);
        boot(&cluster, 6);
        run_for(&cluster, 2000);
    }
    size_t leader = leader_of(&cluster);
    leave(&cluster, leader == 2 ? 1 : 2);
    assert_int_equal(fact_of(&cluster, leader_of(&cluster), "control.voters"), 2);
    finish(&cluster);
}

/* The reply reports that the node is still a member, and the control plane commits the leave
 * once it has a quorum again. */
TEST(test_a_leave_is_committed_when_the_quorum_returns)
{
    struct cluster cluster = {.seed = 8, .rings = 1}; /* a host that pings no control node */
    start_seven(&cluster);
    size_t leader = leader_of(&cluster);
    cluster.dead[(leader + 1) % 3] = cluster.dead[(leader + 2) % 3] = true;
    send_command(&cluster, 6, &(struct hm_message){.kind = HM_MSG_leave, .leave = {.call = 1}});
    expect_answer(&cluster, HM_NO_QUORUM, "remains a member");
    cluster.dead[0] = cluster.dead[1] = cluster.dead[2] = false;
    run_for(&cluster, 20000);
    assert_false(cluster.stopped[6]);
    assert_int_equal(members(&cluster, 0), 7);
    assert_int_equal(instances(&cluster, 3, "web"), 2);
    finish(&cluster);
}

/* The leader dies before its reply is delivered. */
TEST(test_a_leave_completes_although_its_reply_is_lost)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t leader = leader_of(&cluster);
    send_command(&cluster, 6, &(struct hm_message){.kind = HM_MSG_leave, .leave = {.call = 1}});
    while (members(&cluster, (leader + 1) % 3) == 7) {
        size_t retained_count = 0;
        for (size_t i = 0; i < cluster.packet_count; i++) {
            struct packet *packet = &cluster.packets[i];
            if (packet->from == leader && hm_addr_equal(&packet->to, &cluster.configs[6].addr)) {
                hm_bytes_free(packet->bytes);
            } else {
                cluster.packets[retained_count++] = *packet;
            }
        }
        cluster.packet_count = retained_count;
        step(&cluster);
    }
    cluster.dead[leader] = true;
    expect_answer(&cluster, HM_OK, "");
    run_for(&cluster, 1000);
    assert_true(cluster.stopped[6]);
    finish(&cluster);
}

/* While a host was offline, the only member that it knew was replaced, and its `join` name now
 * resolves to the new member. The host contacts the new member without a restart. */
TEST(test_a_node_that_was_offline_finds_the_others_again)
{
    struct cluster cluster = {0};
    start(&cluster, "c1", &control_module, true);
    start(&cluster, "h1", &host_module, false);
    run_for(&cluster, 15000);
    cluster.dead[1] = true;
    start(&cluster, "c2", &control_module, false);
    run_for(&cluster, 15000);
    leave(&cluster, 0);
    assert_int_equal(members(&cluster, 2), 1);
    cluster.dead[1] = false;
    run_for(&cluster, 30000);
    assert_true(cluster.resolves[1] > 0);
    expect_status(&cluster, 1, "cut off: none of the 1 monitored nodes responds");
    struct hm_addr moved = addr_of(2);
    hm_node_set_join(cluster.nodes[1], &moved, &(uint8_t){0}, 1, 0);
    run_for(&cluster, 40000);
    assert_int_equal(members(&cluster, 2), 2);
    assert_int_equal(members(&cluster, 1), 2);
    size_t resolved = cluster.resolves[1];
    run_for(&cluster, 30000);
    assert_int_equal(cluster.resolves[1], resolved);
    finish(&cluster);
}

/* The names under `join` may resolve to different addresses by now. */
TEST(test_a_node_without_replies_resolves_names_again)
{
    struct cluster cluster = {0};
    start(&cluster, "c1", &control_module, true);
    cluster.dead[0] = true;
    start(&cluster, "h1", &host_module, false);
    run_for(&cluster, 10000);
    size_t resolved = cluster.resolves[1];
    run_for(&cluster, 10000);
    assert_in_range(cluster.resolves[1], resolved + 2, resolved + 10);
    finish(&cluster);
}

/* Only one follower receives a host's stop notice, and then the leader changes. The other nodes
 * find the host unreachable, but the host keeps its grace period. */
TEST(test_a_stop_notice_to_one_follower_keeps_the_grace_period)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t leader = leader_of(&cluster);
    size_t reported = (leader + 1) % 3;
    hm_node_stop(cluster.nodes[6], cluster.now);
    drain(&cluster, 6);
    size_t retained_count = 0;
    for (size_t i = 0; i < cluster.packet_count; i++) {
        struct packet *packet = &cluster.packets[i];
        if (packet->from == 6 && !hm_addr_equal(&packet->to, &cluster.configs[reported].addr)) {
            hm_bytes_free(packet->bytes);
        } else {
            cluster.packets[retained_count++] = *packet;
        }
    }
    cluster.packet_count = retained_count;
    run_for(&cluster, 200);
    cluster.dead[6] = true;
    run_for(&cluster, 8000);
    assert_int_equal(members(&cluster, leader), 7);
    cluster.dead[leader] = true;
    run_for(&cluster, 10000);
    assert_int_equal(members(&cluster, reported), 6); /* without the leader */
    run_for(&cluster, 20000);
    assert_int_equal(members(&cluster, reported), 5); /* the grace is over */
    finish(&cluster);
}

TEST(test_the_leader_keeps_a_voter_that_has_not_noticed_the_loss_of_another)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t leader = leader_of(&cluster), away = (leader + 1) % 3, leaver = (leader + 2) % 3;
    hm_node_stop(cluster.nodes[away], cluster.now);
    drain(&cluster, away);
    run_for(&cluster, 1000);
    cluster.dead[away] = true;
    hm_outgoing_leave(cluster.nodes[leaver], 0, HM_OK);
    drain(&cluster, leaver);
    run_for(&cluster, 2000);
    assert_int_equal(cluster.nodes[leaver]->phase, HM_PHASE_MEMBER);
    assert_int_equal(members(&cluster, leader), 7);
    finish(&cluster);
}

TEST(test_no_voter_leaves_while_the_quorum_needs_it)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t leader = leader_of(&cluster), away = (leader + 1) % 3;
    hm_node_stop(cluster.nodes[away], cluster.now);
    drain(&cluster, away);
    run_for(&cluster, 1000);
    cluster.dead[away] = true;
    send_command(&cluster, leader, &HM_MSG(leave));
    expect_answer(&cluster, HM_DENIED, "is offline");
    finish(&cluster);
}

/* The dead voter contacted the leader a moment ago, and is not suspected yet. */
TEST(test_no_voter_leaves_just_after_the_death_of_another)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t leader = leader_of(&cluster), away = (leader + 1) % 3, leaver = (leader + 2) % 3;
    cluster.dead[away] = true;
    send_command(&cluster, leaver, &HM_MSG(leave));
    expect_answer(&cluster, HM_DENIED, "is offline");
    assert_int_equal(members(&cluster, leader), 6); /* although it was removed meanwhile */
    assert_true(hm_raft_has_quorum(cluster.nodes[leader]->control.raft, cluster.now));
    finish(&cluster);
}

/* A stopping voter responds to Raft for a moment longer. */
TEST(test_no_voter_leaves_while_another_one_stops)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    size_t leader = leader_of(&cluster), away = (leader + 1) % 3, leaver = (leader + 2) % 3;
    hm_node_stop(cluster.nodes[away], cluster.now);
    drain(&cluster, away);
    run_for(&cluster, 10);
    send_command(&cluster, leaver, &HM_MSG(leave));
    assert_int_equal(cluster.nodes[leaver]->phase,
                     HM_PHASE_MEMBER); /* whatever the leader's release */
    expect_answer(&cluster, HM_DENIED, "is offline");
    hm_outgoing_leave(cluster.nodes[leaver], 0, HM_STALE);
    drain(&cluster, leaver);
    run_for(&cluster, 3000);
    assert_int_equal(members(&cluster, leader), 7);
    finish(&cluster);
}

static void add_hosts_then_cut_off_the_voter(struct cluster *cluster)
{
    for (char name[] = "h1"; name[1] <= '4'; name[1]++) {
        start(cluster, name, &host_module, false);
    }
    run_for(cluster, 40000);
    cluster->no_datagrams[0] = cluster->no_streams[0] = true;
}

/* The voter receives nothing, but its own messages arrive, so the DNS server applies removals until
 * it is removed itself. The DNS server takes the voter's records when the partition ends. */
static void check_brake_of_isolated_voter(uint64_t seed)
{
    struct cluster cluster = {.now = 1000, .seed = seed};
    start(&cluster, "c1", &control_module, true);
    start(&cluster, "d1", &dns_module, false);
    add_hosts_then_cut_off_the_voter(&cluster);
    run_for(&cluster, 120000);
    assert_int_equal(members(&cluster, 0), 1);
    cluster.no_datagrams[0] = cluster.no_streams[0] = false;
    for (int i = 0; i < 1500; i++) {
        run_for(&cluster, 10);
        assert_int_equal(instances(&cluster, 1, "web"), 4);
    }
    assert_int_equal(members(&cluster, 0), 6);
    finish(&cluster);
}

TEST(test_the_brake_holds_while_the_only_voter_is_alone)
{
    for (uint64_t seed = 0; seed < 10; seed++) {
        check_brake_of_isolated_voter(seed);
    }
}

TEST(test_the_brake_ends_where_no_host_can_still_serve)
{
    struct cluster cluster = {.now = 1000};
    struct hm_braked braked;
    start(&cluster, "c1", &control_module, true);
    add_hosts_then_cut_off_the_voter(&cluster);
    run_for(&cluster, 15000);
    const struct hm_view *view = hm_node_view(cluster.nodes[0]);
    assert_true(hm_view_next_braked(view, &(struct hm_id){{0}}, &braked));
    run_for(&cluster, 60000);
    assert_false(hm_view_next_braked(view, &(struct hm_id){{0}}, &braked));
    finish(&cluster);
}
