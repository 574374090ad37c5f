/* Tests how the leader decides from observers' reports that a member has failed. Node 0 is the
 * leader, and nodes 1 to 3 are control nodes. Every other node is observed by the eight nodes
 * with the next lower numbers. */
#include "core/base/memory.h"
#include "core/gossip/failure_decision.h"
#include "tests/unit/test.h"

#include <string.h>

#define NODES 40u
#define WATCH 8u

struct world {
    struct hm_failure_decision verdict;
    hm_ms now;
    unsigned requested[NODES][NODES]; /* query counts, by observer and subject */
    bool left[NODES];                 /* nodes that are no longer members */
};

static struct hm_peer peer_of(size_t number)
{
    struct hm_peer peer = {.addr = {.family = 4, .ip = {10, 0, 0, (uint8_t)number}, .port = 9610}};
    peer.id.bytes[0] = (uint8_t)(number + 1);
    return peer;
}

static size_t number_of(const struct hm_id *id)
{
    return (size_t)id->bytes[0] - 1;
}

static size_t observers(void *context, const struct hm_id *target,
                        bool (*is_live)(void *live_context, const struct hm_id *id),
                        void *live_context, struct hm_peer *out, size_t capacity)
{
    const struct world *world = context;
    size_t count = 0;
    for (size_t step = 1; step < NODES && count < WATCH && count < capacity; step++) {
        struct hm_peer peer = peer_of((number_of(target) + NODES - step) % NODES);
        if (!world->left[number_of(&peer.id)] && is_live(live_context, &peer.id)) {
            out[count++] = peer;
        }
    }
    return count;
}

static size_t controls(void *context, struct hm_peer *out, size_t capacity)
{
    (void)context;
    (void)capacity;
    for (size_t i = 0; i < 3; i++) {
        out[i] = peer_of(i + 1);
    }
    return 3;
}

static bool member(void *context, const struct hm_id *id, struct hm_peer *out)
{
    const struct world *world = context;
    *out = peer_of(number_of(id));
    return id->bytes[0] > 0 && number_of(id) < NODES && !world->left[number_of(id)];
}

static int begin(void **state)
{
    static struct world world;
    world = (struct world){.now = 1000};
    hm_failure_decision_init(&world.verdict,
                             &(struct hm_failure_decision_config){.self = peer_of(0).id,
                                                                  .gone_max = NODES,
                                                                  .context = &world,
                                                                  .observers = observers,
                                                                  .controls = controls,
                                                                  .member = member});
    *state = &world;
    return 0;
}

static int end(void **state)
{
    struct world *world = *state;
    hm_failure_decision_fini(&world->verdict);
    return 0;
}

static void record_probe_requests(struct world *world)
{
    struct hm_effect effect;
    while (hm_outbox_pop(&world->verdict.outbox, &effect)) {
        struct hm_arena arena = {0};
        struct hm_message message;
        assert_int_equal(hm_message_decode_only(effect.message, HM_MSG_suspect, &arena, &message),
                         HM_OK);
        world->requested[number_of(&message.suspect.target)][number_of(&effect.peer.id)]++;
        hm_arena_fini(&arena);
    }
}

static void pass(struct world *world, hm_ms duration)
{
    for (hm_ms end = world->now + duration; world->now < end; world->now++) {
        hm_failure_decision_tick(&world->verdict, world->now);
        record_probe_requests(world);
    }
}

static void report_failed_probe(struct world *world, size_t from, size_t target)
{
    struct hm_peer peer = peer_of(from);
    struct hm_message message = {.kind = HM_MSG_suspect};
    message.suspect.target = peer_of(target).id;
    message.suspect.by = peer.id;
    hm_failure_decision_input(&world->verdict, world->now, &peer, &message);
    record_probe_requests(world);
}

static void report(struct world *world, size_t from, size_t target, bool gone)
{
    struct hm_peer peer = peer_of(from);
    struct hm_message message = {.kind = HM_MSG_report};
    message.report.target = peer_of(target).id;
    message.report.gone = gone;
    hm_failure_decision_input(&world->verdict, world->now, &peer, &message);
    record_probe_requests(world);
}

static size_t gone(struct world *world)
{
    struct hm_node_ref out[NODES];
    return hm_failure_decision_gone(&world->verdict, world->now, out);
}

TEST(test_six_of_eight_observers_remove_a_node, begin, end)
{
    struct world *world = *test_state;
    report_failed_probe(world, 19, 20);
    for (size_t i = 12; i < 19; i++) {
        assert_int_equal(world->requested[20][i], 1);
    }
    for (size_t i = 12; i < 17; i++) {
        report(world, i, 20, true);
        assert_int_equal(gone(world), 0);
    }
    report(world, 30, 20, true); /* not an observer of node 20 */
    assert_int_equal(gone(world), 0);
    report(world, 17, 20, true);
    assert_int_equal(gone(world), 1);
    assert_int_equal(gone(world), 0); /* reported only once */
    pass(world, 1500);
    assert_int_equal(gone(world), 1); /* repeated, because it was not committed */
    struct hm_peer removed = peer_of(20);
    hm_failure_decision_forget(&world->verdict, &removed.id);
    pass(world, 1500);
    assert_int_equal(gone(world), 0);
}

TEST(test_an_unresponsive_observer_is_checked_and_replaced, begin, end)
{
    struct world *world = *test_state;
    report_failed_probe(world, 19, 20);
    for (size_t i = 12; i < 18; i++) {
        report_failed_probe(world, i, 20); /* all except 18 report that they are probing */
    }
    pass(world, 350);
    assert_int_equal(world->requested[18][17], 0);
    pass(world, 100);
    assert_int_equal(world->requested[18][17], 1);
    for (size_t i = 10; i < 18; i++) {
        report_failed_probe(world, i, 18); /* node 18 is unresponsive too */
    }
    pass(world, 400);
    assert_int_equal(world->requested[20][11], 1); /* the next observer on the ring replaces it */
}

static bool find_shared_family(void *, const struct hm_id *id, struct hm_id *out)
{
    *out = (struct hm_id){{1}};
    return number_of(id) > 3;
}

/* All hosts share a token, and the control nodes miss the first query. */
TEST(test_control_nodes_are_queried_until_they_confirm_one_family, begin, end)
{
    struct world *world = *test_state;
    world->verdict.config.family = find_shared_family;
    for (int second = 0; second < 2; second++) {
        for (size_t i = 12; i < 20; i++) {
            report(world, i, 20, true);
        }
        assert_int_equal(world->requested[20][2], 1);
        pass(world, 1000);
    }
    assert_int_equal(gone(world), 0);
    assert_int_equal(world->requested[20][2], 2);
    report(world, 2, 20, true);
    pass(world, 2000);
    assert_int_equal(gone(world), 1);
}

static bool is_missing_except_two_voters(void *, const struct hm_id *id)
{
    return number_of(id) != 1 && number_of(id) != 2;
}

static bool is_not_thirty(void *, const struct hm_id *id)
{
    return number_of(id) != 30;
}

static const struct hm_failure_decision_inquiry *inquiry_about(struct world *world, size_t target)
{
    const struct hm_peer peer = peer_of(target);
    return hm_failure_decision_find(&world->verdict, &peer.id);
}

static void open_final(struct world *world, size_t target)
{
    const struct hm_peer peer = peer_of(target);
    hm_failure_decision_open_final(&world->verdict, world->now, &peer.id, 1);
    record_probe_requests(world);
}

TEST(test_a_final_inquiry_needs_six_reports_but_no_control_node, begin, end)
{
    struct world *world = *test_state;
    world->verdict.config.family = find_shared_family;
    open_final(world, 20);
    for (size_t i = 12; i < 18; i++) {
        assert_false(inquiry_about(world, 20)->decided);
        report(world, i, 20, true);
    }
    assert_true(inquiry_about(world, 20)->decided);
    assert_int_equal(world->requested[20][2], 0);
    pass(world, 300);
    assert_int_equal(gone(world), 0); /* the roll call proposes the removal */
    assert_false(hm_failure_decision_has_failed(inquiry_about(world, 20)));
    report(world, 19, 20, false);
    assert_true(hm_failure_decision_has_failed(inquiry_about(world, 20)));
}

TEST(test_missing_observers_are_not_queried_but_count_as_requested, begin, end)
{
    struct world *world = *test_state;
    world->verdict.config.is_missing = is_missing_except_two_voters;
    open_final(world, 20);
    assert_int_equal(world->requested[20][19], 0);
    assert_int_equal(world->requested[20][1], 1);
    for (int second = 0; second < 6; second++) {
        report(world, 1, 20, true);
        report(world, 2, 20, true);
        pass(world, 1000);
        assert_false(inquiry_about(world, 20)->decided);
    }
    assert_true(hm_failure_decision_has_failed(inquiry_about(world, 20)));
    assert_int_equal(world->verdict.count, 1); /* missing observers get no inquiry */
}

TEST(test_a_roll_call_replaces_only_early_inquiries, begin, end)
{
    struct world *world = *test_state;
    world->verdict.config.grace_ms = 8000;
    for (size_t i = 12; i < 18; i++) {
        report(world, i, 20, true);
    }
    assert_int_equal(gone(world), 0); /* starts the grace period */
    open_final(world, 21);
    report_failed_probe(world, 29, 30);
    report_failed_probe(world, 29, 31);
    report_failed_probe(world, 29, 32);
    report(world, 28, 32, false);
    assert_int_equal(hm_failure_decision_count_early(&world->verdict, is_not_thirty), 1);
    hm_failure_decision_close_early(&world->verdict, is_not_thirty);
    assert_int_equal(world->verdict.count, 3);
    assert_null(inquiry_about(world, 31));
    assert_null(inquiry_about(world, 32));
}

TEST(test_a_refuted_inquiry_expires_quickly, begin, end)
{
    struct world *world = *test_state;
    report_failed_probe(world, 19, 20);
    report(world, 18, 20, false);
    report(world, 19, 20, false);
    assert_int_equal(world->verdict.count, 1);
    pass(world, 1300); /* the others may be dead */
    for (size_t i = 0; i < world->verdict.count; i++) {
        assert_int_not_equal(number_of(&world->verdict.inquiries[i].target.id), 20);
    }
}

TEST(test_a_disputed_removal_waits_for_other_disputed_inquiries, begin, end)
{
    struct world *world = *test_state;
    report(world, 19, 20, false); /* ignored: no inquiry is open */
    report(world, 18, 20, true);
    report(world, 19, 20, false);
    report(world, 38, 39, true);
    report(world, 37, 39, false);
    for (size_t i = 12; i < 18; i++) {
        report(world, i, 20, true);
    }
    assert_int_equal(gone(world), 0); /* node 39 may be removed in the same batch */
    for (size_t i = 31; i < 37; i++) {
        report(world, i, 39, true);
    }
    assert_int_equal(gone(world), 2);
}

/* Nodes that died together are detected one by one, but removed together. */
TEST(test_a_removal_waits_for_a_node_that_several_suspect, begin, end)
{
    struct world *world = *test_state;
    for (size_t i = 12; i < 18; i++) {
        report(world, i, 20, true);
    }
    for (size_t i = 31; i < 39; i++) {
        report_failed_probe(world, i, 39);
    }
    pass(world, 900);
    assert_int_equal(gone(world), 0);
    for (size_t i = 31; i < 37; i++) {
        report(world, i, 39, true);
    }
    assert_int_equal(gone(world), 2);
}

/* After several failures, a node with a single suspicion has probably died too, and its other
 * observers are still probing. */
TEST(test_several_removals_wait_for_a_single_suspicion, begin, end)
{
    struct world *world = *test_state;
    for (size_t target = 10; target <= 30; target += 10) {
        for (size_t i = 2; i < 8; i++) {
            report(world, target - i, target, true);
        }
    }
    report_failed_probe(world, 38, 39);
    assert_int_equal(gone(world), 0);
    report(world, 37, 39, false);
    assert_int_equal(gone(world), 3);
}

/* Five of eight reports are one too few, unless the observers that earlier saw the node alive
 * confirm that again. */
TEST(test_an_observer_that_saw_the_node_alive_is_queried_again, begin, end)
{
    struct world *world = *test_state;
    report_failed_probe(world, 19, 20);
    for (size_t i = 12; i < 15; i++) {
        report(world, i, 20, false);
    }
    for (int i = 0; i < 4; i++) {
        for (size_t from = 15; from < 20; from++) {
            report(world, from, 20, true);
        }
        pass(world, 1000);
    }
    assert_int_equal(gone(world), 0);
    unsigned before = world->requested[20][12];
    for (int i = 0; i < 2; i++) {
        for (size_t from = 15; from < 20; from++) {
            report(world, from, 20, true);
        }
        pass(world, 1000);
    }
    assert_int_equal(world->requested[20][12], before + 1);
    report(world, 12, 20, true);
    assert_int_equal(gone(world), 1);
}

/* An isolated node reported all its subjects as failed, and was then removed itself. */
TEST(test_a_node_that_was_removed_has_no_vote, begin, end)
{
    struct world *world = *test_state;
    for (size_t i = 4; i < NODES; i++) {
        world->left[i] = i != 19 && i != 20;
    }
    report(world, 19, 20, true);
    world->left[19] = true;
    pass(world, 3000); /* no other observer reports */
    assert_int_equal(gone(world), 0);
}

/* Of the eight queried observers, all except two have also failed and were removed. */
TEST(test_the_last_two_observers_are_enough, begin, end)
{
    struct world *world = *test_state;
    report_failed_probe(world, 19, 20);
    for (size_t i = 0; i < NODES; i++) {
        world->left[i] = i != 1 && i != 19 && i != 20;
    }
    for (int i = 0; i < 4; i++) {
        report(world, 19, 20, true);
        report(world, 1, 20, true);
        pass(world, 1000);
    }
    assert_int_equal(gone(world), 1);
}

TEST(test_the_leader_probes_for_a_crash_when_the_grace_period_starts, begin, end)
{
    struct world *world = *test_state;
    struct hm_peer target = peer_of(20);
    world->verdict.config.grace_ms = 10000;
    for (size_t i = 12; i < 20; i++) {
        report(world, i, 20, true);
    }
    assert_int_equal(gone(world), 0);
    record_probe_requests(world);
    assert_int_equal(world->requested[20][20], 1);
    hm_failure_decision_deny_grace(&world->verdict, world->now, &target.id);
    assert_int_equal(gone(world), 1);
}

static void report_by_all(struct world *world, size_t target, bool is_gone)
{
    for (size_t i = target - WATCH; i < target; i++) {
        report(world, i, target, is_gone);
    }
    assert_int_equal(gone(world), 0);
}

static void expect_marks(struct world *world, size_t unresponsive, size_t recovered)
{
    HM_LOCAL(hm_failure_marks, marks);
    hm_failure_decision_marks(&world->verdict, world->now, &marks);
    assert_int_equal(marks.unresponsive_count, unresponsive);
    assert_int_equal(marks.recovered_count, recovered);
}

TEST(test_marks_are_batched_repeated_and_ended, begin, end)
{
    struct world *world = *test_state;
    world->verdict.config.grace_ms = 10000;
    report_by_all(world, 20, true);
    expect_marks(world, 1, 0);
    report_by_all(world, 11, true);
    expect_marks(world, 0, 0);
    world->now += 100;
    expect_marks(world, 1, 0);
    world->now += 899;
    expect_marks(world, 0, 0);
    world->now += 1;
    expect_marks(world, 2, 0);
    report_by_all(world, 20, false);
    world->now += 100;
    expect_marks(world, 0, 1);
    /* A removal must not end the mark before the nodes have the event. */
    struct hm_peer removed = peer_of(11);
    hm_failure_decision_forget(&world->verdict, &removed.id);
    world->now += 1000;
    expect_marks(world, 0, 0);
}

static void expect_changes(struct world *world, size_t begun, size_t closed)
{
    HM_LOCAL(hm_failure_marks, marks);
    hm_failure_decision_marks(&world->verdict, world->now, &marks);
    assert_int_equal(marks.begun_count, begun);
    assert_int_equal(marks.closed_count, closed);
}

TEST(test_each_change_of_a_mark_is_returned_once, begin, end)
{
    struct world *world = *test_state;
    world->verdict.config.grace_ms = 10000;
    report_by_all(world, 20, true);
    expect_changes(world, 1, 0);
    world->now += 1000;
    expect_changes(world, 0, 0);
    struct hm_peer rejoined = peer_of(20);
    hm_failure_decision_forget(&world->verdict, &rejoined.id);
    expect_changes(world, 0, 1);
    expect_changes(world, 0, 0);
}

/* ---- thousands of inquiries ---- */

#define FAILED_COUNT 500u

static struct hm_peer wide_peer_of(uint32_t number)
{
    struct hm_peer peer = peer_of(0);
    memcpy(peer.id.bytes + 1, &number, sizeof number);
    return peer;
}

/* Every node has observers that observe no other node. */
static size_t list_own_observers(void *, const struct hm_id *target,
                                 bool (*)(void *, const struct hm_id *), void *,
                                 struct hm_peer *out, size_t)
{
    uint32_t number;
    memcpy(&number, target->bytes + 1, sizeof number);
    for (uint32_t i = 0; i < WATCH; i++) {
        out[i] = wide_peer_of(number * WATCH + i);
    }
    return WATCH;
}

static bool find_any_member(void *, const struct hm_id *id, struct hm_peer *out)
{
    *out = (struct hm_peer){*id, peer_of(0).addr};
    return true;
}

static size_t count_sent(struct hm_failure_decision *decision)
{
    struct hm_effect effect;
    size_t count = 0;
    while (hm_outbox_pop(&decision->outbox, &effect)) {
        count++;
    }
    return count;
}

/* The first observer of each failed node reports a failed probe, and then a suspicion. The leader
 * is overloaded, and receives nothing from the other observers. */
TEST(test_a_mass_failure_causes_few_further_messages_and_inquiries, begin, end)
{
    struct world *world = *test_state;
    struct hm_failure_decision *decision = &world->verdict;
    decision->config.observers = list_own_observers;
    decision->config.member = find_any_member;
    for (uint32_t number = FAILED_COUNT; number < 2 * FAILED_COUNT; number++) {
        struct hm_peer from = wide_peer_of(number * WATCH);
        struct hm_message suspect =
            HM_MSG(suspect, .target = wide_peer_of(number).id, .by = from.id);
        hm_failure_decision_input(decision, world->now, &from, &suspect);
        suspect.suspect.suspected = true;
        hm_failure_decision_input(decision, world->now, &from, &suspect);
    }
    assert_in_range(count_sent(decision), FAILED_COUNT * WATCH, FAILED_COUNT * (WATCH + 2));
    hm_failure_decision_tick(decision, world->now + 400);
    size_t count = decision->count;
    assert_int_equal(count, FAILED_COUNT * WATCH);
    /* A hundred of the observers turn out to be alive, so few inquiries are opened about the
     * unresponsive observers of the others. */
    HM_EACH(decision->inquiries + FAILED_COUNT, 100, inquiry) {
        struct hm_peer from = inquiry->votes[0].peer;
        hm_failure_decision_input(decision, world->now + 1500, &from,
                                  &HM_MSG(report, .target = inquiry->target.id));
    }
    hm_failure_decision_tick(decision, world->now + 1700);
    assert_int_equal(decision->count, count - 100 + 10);
    /* The remaining observers are not forgotten. */
    hm_failure_decision_tick(decision, world->now + 2100);
    assert_int_equal(decision->count, count - 100 + 30);
}
