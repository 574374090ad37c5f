/* Simulates mass failures together with the faults that could mislead a roll call
 * (core/gossip/roll_call.h). No member that runs may be removed or stay marked. Every failed host
 * must be marked, and stay marked until its removal. */
#include "tests/sim/roll_calls.h"

#include "core/node/catalog/catalog.h"
#include "core/node/control/member_removal_internal.h"
#include "core/wire/feature.h"
#include "tests/node_inside.h"
#include "tests/sim/crowd_net.h"
#include "tests/sim/crowd_roles.h"
#include "tests/test_keys.h"

#include <stdio.h>

constexpr uint32_t CONTROLS = 3;
constexpr uint32_t CONSUMER = 3; /* slot */
constexpr uint32_t FIRST_HOST = 4;
constexpr uint32_t CUT = 1000; /* the loss of a broken link, in permille */

constexpr hm_ms POLL_MS = 20;
constexpr hm_ms TIMEOUT_MS = 60000;
constexpr hm_ms MARKED_MS = 5000;   /* clients leave failed hosts within this time */
constexpr hm_ms UNMARK_MS = 1500;   /* a member that returns loses its mark within this time */
constexpr hm_ms MARK_TTL_MS = 5500; /* the same without a message from the leader */
constexpr hm_ms LIE_EVERY_MS = 400;

/* The hosts are divided into thirds, which are bits of a set. */
enum : unsigned { FIRST = 1, SECOND = 2, THIRD = 4 };

struct size {
    uint32_t hosts;
    uint32_t inquiries_min;
    hm_ms grace_ms;
};

/* What the oracles know about a node. */
struct expectation {
    bool has_failed;
    bool was_marked;
    hm_ms may_be_marked_until;
};

/* The hooks of a crowd get no context. */
static struct {
    struct crowd crowd;
    struct size size;
    struct expectation *expected; /* by slot */
    struct crowd_node *leader;    /* when the faults began */
    struct hm_token shared_token;
    bool has_called_roll;
} run;

static bool is_in(const struct crowd_node *node, unsigned thirds)
{
    return node->slot >= FIRST_HOST && (thirds >> node->slot % 3 & 1);
}

static struct expectation *expectation_of(const struct crowd_node *node)
{
    return &run.expected[node->slot];
}

static struct crowd_node *find_leader()
{
    return HM_FIND(run.crowd.nodes, CONTROLS, node, node->runs && hm_node_is_leader(node->node));
}

static struct hm_roll_call *roll_call_of(const struct crowd_node *control)
{
    return &control->node->member_removal->roll_call;
}

static bool is_member(const struct crowd_node *server, const struct crowd_node *node)
{
    return hm_members_find(&hm_node_view(server->node)->members, &node->id) != nullptr;
}

static const struct hm_catalog *catalog()
{
    return hm_node_catalog(run.crowd.nodes[CONSUMER].node);
}

static bool is_braked(const struct crowd_node *node)
{
    const struct hm_catalog_host *host = hm_catalog_host(catalog(), &node->id);
    return host && host->braked;
}

/* ---- the oracles ---- */

static void check_node(const struct crowd_node *node)
{
    struct sim_world *world = &run.crowd.world;
    struct expectation *expected = expectation_of(node);
    const char *name = node->config.name.text;
    bool is_marked = hm_catalog_is_marked(catalog(), &node->id);
    if (expected->has_failed) {
        bool is_offered = is_member(&run.crowd.nodes[CONSUMER], node) && !is_braked(node);
        if (expected->was_marked && !is_marked && is_offered) {
            sim_fail(world, "the mark of %s has lapsed", name);
        }
        expected->was_marked = expected->was_marked || is_marked;
    } else if (HM_FIND(run.crowd.nodes, CONTROLS, one, one->runs && !is_member(one, node))) {
        sim_fail(world, "%s has not failed, but is removed", name);
    } else if (is_marked && crowd_now(&run.crowd) >= expected->may_be_marked_until) {
        sim_fail(world, "%s has not failed, but is marked", name);
    }
}

static void note_roll_calls()
{
    if (HM_FIND(run.crowd.nodes, CONTROLS, one, one->runs && roll_call_of(one)->start_at != 0)) {
        run.has_called_roll = true;
    }
}

static void run_for(hm_ms duration_ms)
{
    for (hm_ms passed = 0; passed < duration_ms && !run.crowd.world.failed; passed += POLL_MS) {
        crowd_run(&run.crowd, POLL_MS);
        note_roll_calls();
        HM_EACH(run.crowd.nodes, run.crowd.count, node) {
            check_node(node);
        }
    }
}

static void run_until(bool (*holds)(), hm_ms timeout_ms, const char *what)
{
    for (hm_ms waited = 0; !run.crowd.world.failed && !holds(); waited += POLL_MS) {
        if (waited >= timeout_ms) {
            sim_fail(&run.crowd.world, "timed out waiting until %s", what);
        }
        run_for(POLL_MS);
    }
}

static bool are_failed_hosts_avoided()
{
    return !HM_FIND(run.crowd.nodes, run.crowd.count, node,
                    expectation_of(node)->has_failed && !expectation_of(node)->was_marked &&
                        is_member(&run.crowd.nodes[CONSUMER], node));
}

static bool are_failed_hosts_removed()
{
    HM_EACH(run.crowd.nodes, FIRST_HOST, server) {
        if (server->runs && HM_FIND(run.crowd.nodes, run.crowd.count, node,
                                    expectation_of(node)->has_failed && is_member(server, node))) {
            return false;
        }
    }
    return true;
}

static void expect_marks()
{
    run_until(are_failed_hosts_avoided, MARKED_MS, "the failed hosts are marked");
}

static void expect_removals()
{
    run_until(are_failed_hosts_removed, TIMEOUT_MS, "the failed hosts are removed");
    run_for(2000);
}

/* ---- the faults ---- */

static void fail_node(struct crowd_node *node, bool loses_power)
{
    expectation_of(node)->has_failed = true;
    crowd_kill(node, loses_power);
}

static void fail_hosts(unsigned thirds, bool loses_power)
{
    HM_EACH(run.crowd.nodes, run.crowd.count, node) {
        if (is_in(node, thirds)) {
            fail_node(node, loses_power);
        }
    }
}

/* Pauses the hosts, whose input waits. Their marks must end within `unmark_ms` after the pause. */
static void stall_hosts(unsigned thirds, hm_ms duration_ms, hm_ms unmark_ms)
{
    HM_EACH(run.crowd.nodes, run.crowd.count, node) {
        if (is_in(node, thirds)) {
            node->busy_until = run.crowd.world.now + (duration_ms * CROWD_MS);
            expectation_of(node)->may_be_marked_until =
                crowd_now(&run.crowd) + duration_ms + unmark_ms;
        }
    }
}

static bool is_link_of_leader(const struct crowd_node *from, const struct crowd_node *to)
{
    return from == run.leader || to == run.leader;
}

static uint32_t isolate_leader(const struct crowd_node *from, const struct crowd_node *to, bool)
{
    const struct crowd_node *voter = &run.crowd.nodes[(run.leader->slot + 1) % CONTROLS];
    return is_link_of_leader(from, to) && from != voter && to != voter ? CUT : 0;
}

static uint32_t cut_leader_from_third(const struct crowd_node *from, const struct crowd_node *to,
                                      bool)
{
    return is_link_of_leader(from, to) && (is_in(from, SECOND) || is_in(to, SECOND)) ? CUT : 0;
}

static uint32_t halve_input_of_leader(const struct crowd_node *, const struct crowd_node *to, bool)
{
    return to == run.leader ? CUT / 2 : 0;
}

static uint32_t isolate_second_third(const struct crowd_node *from, const struct crowd_node *to,
                                     bool)
{
    return is_in(from, SECOND) || is_in(to, SECOND) ? CUT : 0;
}

/* The node on a compromised host is honest, so its reports must not arrive. */
static uint32_t mute_liars(const struct crowd_node *from, const struct crowd_node *to,
                           bool is_stream)
{
    return is_stream && is_in(from, FIRST | SECOND) && to->slot < CONTROLS ? CUT : 0;
}

static void send_forgery(struct crowd_node *liar, bool is_stream, const struct hm_message *message)
{
    HM_LOCAL(hm_buf, payload);
    hm_envelope_put(liar->node, is_stream, &payload);
    hm_message_encode(&payload, message);
    struct crowd_input *frame =
        crowd_input_new(is_stream ? CROWD_MESSAGE : CROWD_DATAGRAM, liar, hm_buf_view(&payload));
    frame->number = liar->mark;
    crowd_deliver(run.leader, frame, run.crowd.latency_us);
}

/* Reports all honest members that the liar observes. */
static void accuse_subjects(struct crowd_node *liar)
{
    struct hm_peer subjects[HM_RINGS_MAX];
    size_t count = hm_partial_view_subjects(hm_node_slice(liar->node), subjects);
    HM_EACH(subjects, count, subject) {
        const struct crowd_node *victim = &run.crowd.nodes[crowd_slot(&subject->addr)];
        uint64_t incarnation = victim->node->swim.incarnation;
        if (is_in(victim, FIRST | SECOND)) {
            continue;
        }
        send_forgery(liar, false,
                     &HM_MSG(suspect, .target = subject->id, .target_addr = subject->addr,
                             .incarnation = incarnation, .suspected = true, .by = liar->id));
        send_forgery(liar, true,
                     &HM_MSG(report, .target = subject->id, .incarnation = incarnation,
                             .joined = hm_member_removal_mark_of(0, &subject->addr), .gone = true));
    }
}

static void stop_node(struct crowd_node *node)
{
    hm_node_stop(node->node, crowd_now(node->crowd));
}

/* ---- the risks ---- */

static void run_majority()
{
    fail_hosts(FIRST | SECOND, true);
    expect_marks();
    expect_removals();
    if (HM_FIND(run.crowd.nodes, run.crowd.count, node, !node->runs && !is_braked(node))) {
        sim_fail(&run.crowd.world, "the removal brake does not hold every failed host");
    }
}

/* The inquiries about crashed hosts end so soon that few are open at a time. */
static void run_crash()
{
    roll_call_of(run.leader)->config.inquiries_min /= 4;
    fail_hosts(FIRST, false);
    run_until(are_failed_hosts_removed, run.size.grace_ms, "the crashed hosts are removed");
}

/* Too few observers remain for a mark, so the inquiries must take over. */
static void run_all_hosts()
{
    fail_hosts(FIRST | SECOND | THIRD, true);
    crowd_kill(&run.crowd.nodes[CONSUMER], true);
    for (hm_ms waited = 0; hm_node_view(run.leader->node)->members.count > CONTROLS;
         waited += 100) {
        crowd_run(&run.crowd, 100);
        note_roll_calls();
        if (waited > TIMEOUT_MS || run.crowd.world.failed) {
            sim_fail(&run.crowd.world, "the failed hosts are not removed");
            break;
        }
    }
}

/* The hosts return while they are marked, but the leader does not learn that. */
static void run_isolated_leader()
{
    stall_hosts(FIRST, 3000, MARK_TTL_MS);
    run_for(2900);
    run.crowd.link_loss = isolate_leader;
    run_for(run.size.grace_ms + 8000);
}

static void run_leader_cut_from_third()
{
    run.crowd.link_loss = cut_leader_from_third;
    fail_hosts(FIRST, true);
    expect_marks();
    expect_removals();
}

static void run_half_of_input()
{
    run.crowd.link_loss = halve_input_of_leader;
    fail_hosts(FIRST, true);
    expect_removals();
}

static void run_packet_loss()
{
    run.crowd.loss_permille = 200;
    fail_hosts(FIRST, true);
    expect_removals();
}

static void run_leader_change()
{
    fail_hosts(FIRST, true);
    expect_marks();
    fail_node(run.leader, true);
    expect_removals();
}

/* Before the roll call may be renewed, the inquiries handle the second failure. They can need a
 * whole round of probes to notice a host whose observers have failed, so marks have no deadline. */
static void run_second_failure()
{
    fail_hosts(FIRST, true);
    run_for(sim_between(&run.crowd.world, 500, run.size.grace_ms + 3000));
    fail_hosts(SECOND, true);
    expect_removals();
}

/* The stopped hosts have a grace period that outlasts the run. */
static void run_mass_stop()
{
    HM_EACH(run.crowd.nodes, run.crowd.count, node) {
        if (is_in(node, SECOND)) {
            crowd_post_call(node, stop_node);
        }
    }
    run_for(200);
    HM_EACH(run.crowd.nodes, run.crowd.count, node) {
        if (is_in(node, SECOND)) {
            crowd_kill(node, false);
        }
    }
    fail_hosts(FIRST, true);
    expect_removals();
}

static void run_stall()
{
    stall_hosts(FIRST, run.size.grace_ms, UNMARK_MS);
    run_for(run.size.grace_ms + 6000);
}

static bool has_decision()
{
    return roll_call_of(run.leader)->decided_at != HM_NEVER;
}

static bool may_renew()
{
    return run.has_called_roll && crowd_now(&run.crowd) >= roll_call_of(run.leader)->start_at;
}

/* A third returns after its votes, while their proposal waits for a second failure. */
static void run_return_after_vote()
{
    roll_call_of(run.leader)->config.grace_ms = HM_UNRESPONSIVE_GRACE_MS;
    stall_hosts(SECOND, 0, TIMEOUT_MS);
    run.crowd.link_loss = isolate_second_third;
    run_until(may_renew, TIMEOUT_MS, "the roll call may be renewed");
    fail_hosts(FIRST, true);
    run_until(has_decision, TIMEOUT_MS, "a vote has decided");
    run_for(1000);
    run.crowd.link_loss = nullptr;
    expect_removals();
}

/* Two thirds of the hosts share a compromised token, and accuse all other members. */
static void run_lying_family()
{
    run.crowd.link_loss = mute_liars;
    for (hm_ms passed = 0; passed < run.size.grace_ms + 8000; passed += LIE_EVERY_MS) {
        HM_EACH(run.crowd.nodes, run.crowd.count, node) {
            if (is_in(node, FIRST | SECOND)) {
                accuse_subjects(node);
            }
        }
        run_for(LIE_EVERY_MS);
    }
}

static const struct risk {
    const char *name;
    void (*run)();
} risks[] = {
    {.name = "all hosts fail", .run = run_all_hosts},
    {.name = "hosts return after their votes", .run = run_return_after_vote},
    {.name = "the leader reaches only one voter", .run = run_isolated_leader},
    {.name = "the leader is cut off from a third", .run = run_leader_cut_from_third},
    {.name = "the leader loses half of its input", .run = run_half_of_input},
    {.name = "the leader fails", .run = run_leader_change},
    {.name = "a second third fails", .run = run_second_failure},
    {.name = "a third is stopped", .run = run_mass_stop},
    {.name = "a fifth of the datagrams is lost", .run = run_packet_loss},
    {.name = "a family lies", .run = run_lying_family},
    {.name = "a third stalls", .run = run_stall},
    {.name = "a third crashes", .run = run_crash},
    {.name = "two thirds fail", .run = run_majority},
};

/* ---- the cluster ---- */

static void issue_shared_token()
{
    struct hm_label role = {.name = hm_name_of("host")};
    struct hm_token_terms terms = {.until_ms = INT64_MAX, .roles = &role, .roles_count = 1};
    hm_token_issue(test_root(), &terms, hm_bytes_of_text(HM_NAMES_ANY),
                   (const uint8_t[HM_TOKEN_SEED_BYTES]){'r'}, &run.shared_token);
}

static bool has_started()
{
    size_t voter_count = 0;
    const struct crowd_node *leader = find_leader();
    const struct hm_voter *voters =
        leader ? hm_raft_voters(leader->node->control.raft, &voter_count) : nullptr;
    return HM_SUM(voters, voter_count, voter, voter->voting) == CONTROLS &&
           !HM_FIND(run.crowd.nodes, run.crowd.count, node,
                    !node->runs || !is_member(leader, node));
}

/* The hosts in `family` share a token. The last voter has the previous feature level. */
static void start_cluster(unsigned family)
{
    struct sim_world *world = &run.crowd.world;
    issue_shared_token();
    HM_EACH(run.crowd.nodes, run.crowd.count, node) {
        if (node->slot < CONTROLS) {
            crowd_add_role(node, &crowd_control_role, nullptr);
        } else {
            crowd_add_role(node, node->slot == CONSUMER ? &crowd_dns_role : &crowd_host_role,
                           nullptr);
        }
        node->token = is_in(node, family) ? &run.shared_token : nullptr;
        node->config.unresponsive_grace_ms = run.size.grace_ms;
        node->config.restart_grace_ms = node->slot < CONTROLS ? 1000 : 30000;
        node->config.removal_brake_ms = 30000;
        node->config.feature = node->slot == CONTROLS - 1 ? HM_FEATURE_LEVEL - 1 : HM_FEATURE_LEVEL;
        crowd_boot_after(node, node->slot < CONTROLS ? 0 : sim_between(world, 1, 2000) * CROWD_MS);
    }
    while (!world->failed && !has_started()) {
        crowd_run(&run.crowd, 100);
        if (crowd_now(&run.crowd) > TIMEOUT_MS) {
            sim_fail(world, "the cluster has not started");
        }
    }
    crowd_run(&run.crowd, 7000); /* each observer has then probed each of its subjects */
    HM_EACH(run.crowd.nodes, CONTROLS, control) {
        roll_call_of(control)->config.inquiries_min = run.size.inquiries_min;
    }
    run.leader = find_leader();
}

static bool run_risk(struct size size, uint64_t seed, bool loud, struct sim_totals *totals,
                     char why[256])
{
    const struct risk *risk = &risks[seed % HM_COUNT(risks)];
    struct sim_world *world = &run.crowd.world;
    run = (typeof(run)){.size = size};
    crowd_init(&run.crowd, seed, loud, FIRST_HOST + size.hosts, CONTROLS);
    run.crowd.jitter_us = 2 * CROWD_MS;
    run.expected = hm_alloc(run.crowd.count, sizeof *run.expected);
    unsigned family = sim_chance(world, 500) ? FIRST | SECOND | THIRD : 0;
    start_cluster(risk->run == run_lying_family ? FIRST | SECOND : family);
    sim_trace(world, "risk: %s", risk->name);
    if (!world->failed) {
        risk->run();
    }
    if (!run.has_called_roll) {
        sim_fail(world, "the leader has started no roll call");
    }
    bool has_failed = world->failed;
    totals->runs++;
    totals->failed += has_failed;
    totals->ms += crowd_now(&run.crowd);
    totals->messages += run.crowd.counters.messages;
    totals->agreed += run.crowd.count;
    snprintf(why, 256, "%s: %.200s", risk->name, world->why);
    hm_free(run.expected);
    crowd_fini(&run.crowd);
    return !has_failed;
}

bool sim_roll_call(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    const struct size size = {.hosts = 48, .inquiries_min = 8, .grace_ms = 4000};
    return run_risk(size, seed, loud, totals, why);
}

bool sim_roll_call_large(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    const struct size size = {.hosts = 480,
                              .inquiries_min = HM_ROLL_CALL_INQUIRIES,
                              .grace_ms = HM_UNRESPONSIVE_GRACE_MS};
    return run_risk(size, seed, loud, totals, why);
}
