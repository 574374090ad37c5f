/* Tests SWIM failure detection on a small network. Failed nodes must be reported quickly, and
 * healthy nodes must never be reported. */
#include "core/gossip/swim_internal.h"
#include "tests/unit/effects/net.h"
#include "tests/unit/test.h"

#define NODES   12u
#define WATCHED 4u /* node i watches i+1 .. i+WATCHED */
#define BOOT(n) ((uint64_t)(n) << 32)

struct node {
    struct hm_swim swim;
    bool dead;
    hm_ms paused_until;
    bool refuses;          /* while dead: its kernel answers with ICMP */
    uint32_t out_permille; /* loss of what it sends */
    bool reported[NODES];  /* reported as failed, and not retracted */
    uint64_t reported_at[NODES];
    hm_ms gone_at[NODES];
    unsigned gone_count;
    unsigned back_count;
    unsigned alive_count;
    unsigned suspect_count;
    unsigned failed_probe_count;
};

struct world {
    struct net net;
    struct node nodes[NODES];
    bool leaderless; /* no node forwards suspicions */
};

static void start(struct world *world, size_t i, uint64_t boot)
{
    struct node *node = &world->nodes[i];
    struct hm_peer subjects[WATCHED];
    struct hm_peer helpers[2 * WATCHED];
    for (size_t j = 0; j < WATCHED; j++) {
        subjects[j] = helpers[j] = net_peer((i + j + 1) % NODES);
        helpers[WATCHED + j] = net_peer((i + NODES - j - 1) % NODES);
    }
    hm_swim_init(&node->swim,
                 &(struct hm_swim_config){.self = net_peer(i), .incarnation = BOOT(boot)},
                 hm_random_u64(&world->net.random));
    hm_swim_watch(&node->swim, world->net.now, subjects, WATCHED);
    hm_swim_set_helpers(&node->swim, helpers, 2 * WATCHED);
    node->dead = false;
}

static struct world *found(uint64_t seed, uint32_t loss_permille)
{
    struct world *world = hm_alloc(1, sizeof *world);
    hm_random_init(&world->net.random, seed);
    world->net.now = 1000;
    world->net.loss_permille = loss_permille;
    world->net.duplicate_permille = 50;
    world->net.delay_max_ms = 4;
    for (size_t i = 0; i < NODES; i++) {
        start(world, i, 1);
    }
    return world;
}

static void end(struct world *world)
{
    for (size_t i = 0; i < NODES; i++) {
        hm_swim_fini(&world->nodes[i].swim);
    }
    net_fini(&world->net);
    hm_free(world);
}

/* Forwards a suspicion to all observers of the suspect, as the leader does. */
static void pass_on(struct world *world, size_t by, const struct hm_effect *effect, bool suspected)
{
    size_t about = net_node(&effect->peer.id);
    struct hm_suspect suspicion = {.target = effect->peer.id,
                                   .target_addr = effect->peer.addr,
                                   .incarnation = effect->number,
                                   .suspected = suspected,
                                   .by = net_peer(by).id};
    for (size_t j = 1; !world->leaderless && j <= WATCHED; j++) {
        size_t observer = (about + NODES - j) % NODES;
        if (observer != by && !world->nodes[observer].dead) {
            hm_swim_inquire(&world->nodes[observer].swim, world->net.now, &suspicion);
        }
    }
}

static void note(struct world *world, struct node *node, const struct hm_effect *effect)
{
    size_t about = net_node(&effect->peer.id);
    size_t self = (size_t)(node - world->nodes);
    switch ((enum hm_swim_notice)effect->notice) {
    case HM_SWIM_GONE:
        if (node->reported[about]) {
            break; /* a repeated query repeats the report */
        }
        node->reported[about] = true;
        pass_on(world, self, effect, false);
        node->gone_count++;
        node->reported[about] = true;
        node->reported_at[about] = effect->number;
        node->gone_at[about] = world->net.now;
        break;
    case HM_SWIM_PROBE_OK:
    case HM_SWIM_RETURNED:
        node->back_count++;
        node->reported[about] = false;
        break;
    case HM_SWIM_ALIVE:
        node->alive_count++;
        break;
    case HM_SWIM_PROBE_FAILED:
        node->failed_probe_count++;
        pass_on(world, self, effect, false);
        break;
    case HM_SWIM_SUSPECT:
        pass_on(world, self, effect, true);
        node->suspect_count++;
        break;
    case HM_SWIM_STOPPING:
        break;
    }
}

static void drain(struct world *world, size_t i)
{
    struct node *node = &world->nodes[i];
    struct hm_effect effect;
    while (hm_outbox_pop(&node->swim.outbox, &effect)) {
        if (effect.kind == HM_EFFECT_NOTIFY) {
            note(world, node, &effect);
            continue;
        }
        assert_int_equal(effect.kind, HM_EFFECT_SEND);
        assert_true(effect.message.size < 200);
        if (!hm_random_chance(&world->net.random, node->out_permille)) {
            net_send(&world->net, i, net_node(&effect.peer.id), effect.message);
        }
    }
}

static void deliver(struct world *world)
{
    size_t from;
    size_t to;
    struct hm_message message;
    while (net_take(&world->net, &from, &to, &message)) {
        struct hm_peer peer = net_peer(from);
        struct hm_id id = net_peer(to).id;
        if (!world->nodes[to].dead && world->net.now < world->nodes[to].paused_until) {
            struct hm_buf again = {0};
            uint32_t twice = world->net.duplicate_permille;
            world->net.duplicate_permille = 0;
            hm_message_encode(&again, &message);
            net_send(&world->net, from, to, hm_buf_view(&again));
            world->net.duplicate_permille = twice;
            hm_buf_fini(&again);
        } else if (!world->nodes[to].dead) {
            hm_swim_input(&world->nodes[to].swim, world->net.now, &peer, &message);
            drain(world, to);
        } else if (world->nodes[to].refuses && !world->nodes[from].dead) {
            hm_swim_refused(&world->nodes[from].swim, world->net.now, &id);
            drain(world, from);
        }
    }
}

/* Checks that the incrementally maintained deadline equals a full recomputation. */
static void check_deadline(struct hm_swim *swim)
{
    hm_ms cached_deadline = hm_swim_deadline(swim);
    hm_swim_plan(swim);
    assert_true(hm_swim_deadline(swim) == cached_deadline);
}

static void run(struct world *world, hm_ms duration)
{
    for (hm_ms end_at = world->net.now + duration; world->net.now < end_at; world->net.now++) {
        deliver(world);
        for (size_t i = 0; i < NODES; i++) {
            struct node *node = &world->nodes[i];
            if (!node->dead) {
                check_deadline(&node->swim);
            }
            if (!node->dead && node->paused_until <= world->net.now &&
                hm_swim_deadline(&node->swim) <= world->net.now) {
                hm_swim_tick(&node->swim, world->net.now);
                drain(world, i);
                assert_true(hm_swim_deadline(&node->swim) > world->net.now);
            }
        }
    }
}

static void kill(struct world *world, size_t i, bool refuses)
{
    world->nodes[i].dead = true;
    world->nodes[i].refuses = refuses;
    hm_swim_fini(&world->nodes[i].swim);
}

/* Returns how many running observers report node `of` as failed. */
static unsigned reports(const struct world *world, size_t of)
{
    unsigned count = 0;
    for (size_t j = 1; j <= WATCHED; j++) {
        const struct node *node = &world->nodes[(of + NODES - j) % NODES];
        count += !node->dead && node->reported[of];
    }
    return count;
}

static unsigned reports_in_all(const struct world *world)
{
    unsigned count = 0;
    for (size_t i = 0; i < NODES; i++) {
        count += world->nodes[i].gone_count;
    }
    return count;
}

TEST(test_crash_is_reported_by_all)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct world *world = found(seed, 0);
        run(world, 5000);
        kill(world, 3, false);
        run(world, 6000);
        assert_int_equal(reports(world, 3), WATCHED);
        assert_int_equal(reports_in_all(world), WATCHED);
        end(world);
    }
}

/* An unresponsive node is reported within two seconds, regardless of when it failed, even after
 * an outage. */
TEST(test_an_unresponsive_node_is_reported_within_two_seconds)
{
    hm_ms worst = 0;
    for (uint64_t seed = 1; seed <= 40; seed++) {
        struct world *world = found(seed, seed % 2 ? 1000 : 0);
        run(world, 500);
        world->net.loss_permille = 0;
        run(world, 12000 + 37 * seed);
        hm_ms silent_at = world->net.now;
        kill(world, 3, false);
        run(world, 800);
        assert_int_equal(reports_in_all(world), 0);
        while (reports(world, 3) < WATCHED) {
            run(world, 1);
        }
        worst = world->net.now - silent_at > worst ? world->net.now - silent_at : worst;
        end(world);
    }
    assert_in_range(worst, 800, 2000);
}

/* Without a leader to forward suspicions, detection is slower but has the same result. */
TEST(test_detection_without_a_leader_is_slower_but_correct)
{
    struct world *world = found(3, 0);
    world->leaderless = true;
    run(world, 5000);
    kill(world, 3, false);
    run(world, 8000);
    assert_int_equal(reports(world, 3), WATCHED);
    assert_int_equal(reports_in_all(world), WATCHED);
    end(world);
}

/* A process that was paused suspects no peer, because the acks are waiting in its queue. A node
 * that pauses for less than the detection time is not reported. */
TEST(test_a_stalled_node_suspects_no_peer)
{
    for (uint64_t seed = 1; seed <= 2; seed++) {
        struct world *world = found(seed, 0);
        run(world, 5000 + 100 * seed);
        for (unsigned stall = 0; stall < 10; stall++) {
            world->nodes[4].paused_until = world->net.now + 750;
            run(world, 2000);
        }
        assert_int_equal(reports_in_all(world), 0);
        world->nodes[4].paused_until = world->net.now + 5000;
        run(world, 20000);
        assert_int_equal(world->nodes[4].gone_count, 0);
        assert_int_equal(world->nodes[4].suspect_count, 0);
        assert_int_equal(reports(world, 4), 0); /* it refuted in the end */
        end(world);
    }
}

/* A large transfer saturates a slow link, so acks arrive after the probe timeout. A node that
 * responds late must not be reported as failed. */
TEST(test_late_acks_do_not_count_as_failures)
{
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct world *world = found(seed, 0);
        world->leaderless = true;
        run(world, 5000);
        world->net.delay_max_ms = 500;
        run(world, 20000);
        assert_int_equal(reports_in_all(world), 0);
        end(world);
    }
}

/* Distant members respond after 0.2 to 0.6 s. Once their latency is known, they are probed no
 * more often than nearby members, and failures are still detected. */
TEST(test_distant_members_are_not_suspected)
{
    for (hm_ms line = 100; line <= 300; line += 100) {
        struct world *world = found(line, 0);
        world->net.delay_max_ms = line;
        world->net.delay_min_ms = line - line / 10;
        run(world, 20000);
        unsigned failed_probes = 0;
        for (size_t i = 0; i < NODES; i++) {
            world->nodes[i].failed_probe_count = 0;
        }
        run(world, 60000);
        for (size_t i = 0; i < NODES; i++) {
            failed_probes += world->nodes[i].failed_probe_count;
        }
        assert_int_equal(failed_probes, 0);
        assert_int_equal(reports_in_all(world), 0);
        kill(world, 3, false);
        run(world, 7000);
        assert_int_equal(reports(world, 3), WATCHED);
        assert_int_equal(reports_in_all(world), WATCHED);
        end(world);
    }
}

/* Returns the next send effect, and decodes its message into `out`. */
static struct hm_effect next_sent(struct hm_swim *swim, struct hm_arena *arena,
                                  struct hm_message *out)
{
    struct hm_effect effect;
    do {
        assert_true(hm_outbox_pop(&swim->outbox, &effect));
    } while (effect.kind != HM_EFFECT_SEND);
    assert_int_equal(hm_message_decode_first(effect.message, arena, out), HM_OK);
    return effect;
}

/* A new member is probed immediately, but may learn of its own admission half a second later. */
TEST(test_a_new_member_may_respond_late)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct world *world = found(seed, 0);
        world->nodes[4].paused_until = world->net.now + 500;
        run(world, 5000);
        for (size_t i = 0; i < NODES; i++) {
            assert_int_equal(world->nodes[i].failed_probe_count, 0);
        }
        end(world);
    }
}

/* Acks a probe as a healthy subject that requests its next regular probe in `again`
 * milliseconds. */
static void answer(struct hm_swim *swim, hm_ms now, const struct hm_peer *from,
                   const struct hm_message *ping, hm_ms again)
{
    bool turn = ping->ping.wants & 1;
    struct hm_message ack = {.kind = HM_MSG_ack,
                             .ack = {.nonce = ping->ping.nonce,
                                     .again_ms = turn ? (uint32_t)again : 0,
                                     .incarnation = BOOT(1)}};
    assert_int_equal(hm_swim_input(swim, now, from, &ack), HM_OK);
}

/* A node that was probed only for an inquiry later enters the partial view. It then gets regular
 * probes, and the first probe carries our feed position. */
TEST(test_a_guest_that_becomes_a_subject_is_probed)
{
    struct hm_swim swim;
    HM_LOCAL(hm_arena, arena);
    struct hm_message ping;
    struct hm_effect effect;
    struct hm_peer peer = net_peer(5);
    hm_swim_init(&swim, &(struct hm_swim_config){.self = net_peer(0), .incarnation = BOOT(3)}, 1);
    struct hm_suspect about = {.target = peer.id, .target_addr = peer.addr, .incarnation = BOOT(1)};
    hm_swim_inquire(&swim, 100, &about);
    hm_swim_tick(&swim, 100);
    next_sent(&swim, &arena, &ping);
    answer(&swim, 101, &peer, &ping, 0);
    while (hm_outbox_pop(&swim.outbox, &effect)) {
    }
    hm_swim_watch(&swim, 200, &peer, 1);
    hm_ms first = hm_swim_deadline(&swim);
    assert_in_range(first, 200, 200 + 800); /* one interval */
    hm_swim_tick(&swim, first);
    next_sent(&swim, &arena, &ping);
    assert_int_equal(ping.kind, HM_MSG_ping);
    hm_swim_fini(&swim);
}

/* Watches a single subject whose process exits. Returns the time of detection. */
static hm_ms lose_a_subject(struct hm_swim *swim)
{
    struct hm_peer dead = net_peer(9);
    struct hm_effect effect;
    hm_ms now = 1000;
    hm_swim_watch(swim, now, &dead, 1);
    while (hm_swim_state(swim, &dead.id) != HM_SWIM_STATE_GONE) {
        now = hm_swim_deadline(swim);
        hm_swim_tick(swim, now);
        hm_swim_refused(swim, now, &dead.id);
    }
    while (hm_outbox_pop(&swim->outbox, &effect)) {
    }
    return now;
}

/* An observer that replaces a lost observer also covers the probe that the lost observer might
 * have sent. From its first probe until its second regular turn, no gap exceeds one interval. */
TEST(test_a_replacement_subject_takes_the_probe_slot_of_its_predecessor)
{
    struct hm_swim swim;
    HM_LOCAL(hm_arena, arena);
    struct hm_message ping;
    struct hm_peer peer = net_peer(5);
    unsigned turns = 0;
    unsigned pings = 0;
    hm_swim_init(&swim, &(struct hm_swim_config){.self = net_peer(0), .incarnation = BOOT(3)}, 1);
    hm_ms last = lose_a_subject(&swim);
    hm_swim_watch(&swim, last, &peer, 1);
    while (turns < 3) {
        hm_ms now = hm_swim_deadline(&swim);
        hm_swim_tick(&swim, now);
        next_sent(&swim, &arena, &ping);
        assert_in_range(now - last, 0, turns < 2 ? 800 : 6400);
        turns += ping.ping.wants & 1;
        pings++;
        last = now;
        answer(&swim, now, &peer, &ping, 6400);
    }
    assert_int_equal(pings, 8 + 2); /* afterward, only regular probes */
    hm_swim_fini(&swim);
}

/* No gaps are filled if many members were lost, or if none was, as during cluster startup. */
static void fill_no_gaps(bool lost, size_t count)
{
    struct hm_swim swim;
    HM_LOCAL(hm_arena, arena);
    struct hm_message ping;
    struct hm_peer peers[] = {net_peer(5), net_peer(6), net_peer(7)};
    unsigned pings = 0;
    hm_swim_init(&swim, &(struct hm_swim_config){.self = net_peer(0), .incarnation = BOOT(3)}, 1);
    hm_ms start = lost ? lose_a_subject(&swim) : 1000;
    hm_swim_watch(&swim, start, peers, count);
    for (hm_ms now; (now = hm_swim_deadline(&swim)) < start + 6000; pings++) {
        hm_swim_tick(&swim, now);
        struct hm_effect sent = next_sent(&swim, &arena, &ping);
        answer(&swim, now, &sent.peer, &ping, 6400);
    }
    assert_int_equal(pings, count);
    hm_swim_fini(&swim);
}

TEST(test_new_members_get_no_extra_probes)
{
    fill_no_gaps(true, 3);
    fill_no_gaps(false, 1);
}

static void confirm(struct hm_swim *swim, hm_ms now, const struct hm_peer *peer)
{
    for (size_t by = 1; by <= HM_SWIM_CONFIRMERS_MAX; by++) {
        hm_swim_inquire(swim, now,
                        &(struct hm_suspect){.target = peer->id,
                                             .target_addr = peer->addr,
                                             .suspected = true,
                                             .by = net_peer(by).id});
    }
}

/* A new observer that has had no contact with the node knows no incarnation, but its suspicion
 * still confirms ours. `late` is the delay in milliseconds after our suspicion; 0 means before
 * it. */
static hm_ms suspicion_lasts(hm_ms late)
{
    struct hm_swim swim;
    HM_LOCAL(hm_arena, arena);
    struct hm_message ping;
    struct hm_effect effect;
    struct hm_peer peer = net_peer(5);
    hm_ms suspected_at = 0;
    hm_ms gone_at = 0;
    hm_swim_init(&swim, &(struct hm_swim_config){.self = net_peer(0), .incarnation = BOOT(3)}, 1);
    hm_swim_watch(&swim, 1000, &peer, 1);
    hm_ms now = hm_swim_deadline(&swim);
    hm_swim_tick(&swim, now);
    next_sent(&swim, &arena, &ping);
    answer(&swim, now, &peer, &ping, 800);
    if (!late) {
        confirm(&swim, now, &peer);
    }
    while (!gone_at) {
        now = hm_swim_deadline(&swim);
        if (late && suspected_at && now >= suspected_at + late) {
            confirm(&swim, now, &peer);
        }
        hm_swim_tick(&swim, now);
        while (hm_outbox_pop(&swim.outbox, &effect)) {
            bool notice = effect.kind == HM_EFFECT_NOTIFY;
            suspected_at = notice && effect.notice == HM_SWIM_SUSPECT ? now : suspected_at;
            gone_at = notice && effect.notice == HM_SWIM_GONE ? now : gone_at;
        }
    }
    assert_int_equal(swim.stalled_until, 0);
    hm_swim_fini(&swim);
    return gone_at - suspected_at;
}

TEST(test_failed_probes_of_newcomers_confirm)
{
    assert_in_range(suspicion_lasts(0), 550, 552); /* SUSPICION_MIN_MS plus latency */
    assert_in_range(suspicion_lasts(2000), 2000, 2200);
}

/* A member that this node depends on stays monitored for as long as the node requests it, and
 * its probe results are retained. */
TEST(test_a_required_member_stays_monitored)
{
    struct hm_swim swim;
    struct hm_effect effect;
    struct hm_peer peer = net_peer(5);
    hm_swim_init(&swim, &(struct hm_swim_config){.self = net_peer(0), .incarnation = BOOT(3)}, 1);
    size_t gone = 0;
    size_t pings = 0;
    for (hm_ms now = 100; now < 60000; now += 10) {
        if (now % 5000 == 100) {
            hm_swim_monitor_temporarily(&swim, now, &peer);
        }
        hm_swim_tick(&swim, now);
        while (hm_outbox_pop(&swim.outbox, &effect)) {
            gone += effect.kind == HM_EFFECT_NOTIFY && effect.notice == HM_SWIM_GONE;
            pings += gone && effect.kind == HM_EFFECT_SEND;
        }
        assert_true(now < 5000 || hm_swim_state(&swim, &peer.id) == HM_SWIM_STATE_GONE);
    }
    assert_int_equal(gone, 1);
    assert_in_range(pings, 11, 24); /* each round sends a ping and a refutable suspicion */
    for (hm_ms now = 60000; now < 71000; now += 10) {
        hm_swim_tick(&swim, now);
    }
    assert_int_equal(swim.count, 0);
    hm_swim_fini(&swim);
}

TEST(test_healthy_under_loss_is_never_reported)
{
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct world *world = found(seed, 200);
        run(world, 120000);
        assert_int_equal(reports_in_all(world), 0);
        kill(world, 5, false);
        run(world, 12000);
        assert_int_equal(reports(world, 5), WATCHED);
        end(world);
    }
}

/* Node 2 receives everything, but 90 % of its messages are lost. Its refutations arrive late, so
 * it is reported. When the loss ends, that report and node 2's own reports are retracted. */
TEST(test_reports_caused_by_one_way_loss_are_retracted)
{
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct world *world = found(seed, 0);
        run(world, 5000);
        world->nodes[2].out_permille = 900;
        run(world, 60000);
        assert_true(reports(world, 2) >= WATCHED - 1);
        world->nodes[2].out_permille = 0;
        run(world, 15000);
        assert_int_equal(reports(world, 2), 0);
        for (size_t i = 0; i < NODES; i++) {
            for (size_t j = 0; j < NODES; j++) {
                assert_false(world->nodes[i].reported[j]);
            }
        }
        end(world);
    }
}

/* An overloaded node probes less often, but still probes every subject within ten intervals. */
TEST(test_a_node_that_is_slow_keeps_probing)
{
    struct world *world = found(1, 0);
    struct hm_swim *slow = &world->nodes[3].swim;
    run(world, 20000);
    for (int second = 0; second < 30; second++) {
        slow->health = 8;
        run(world, 1000);
        for (size_t i = 0; i < slow->count; i++) {
            assert_true(slow->members[i].regular_at <= world->net.now + 10000);
        }
    }
    end(world);
}

static void announce_stopping(struct world *world, size_t who)
{
    struct hm_message message = {.kind = HM_MSG_stopping};
    struct hm_peer self = net_peer(who);
    message.stopping.incarnation = hm_swim_incarnation(&world->nodes[who].swim, &self.id);
    message.stopping.grace_s = 30;
    for (size_t j = 1; j <= WATCHED; j++) {
        size_t observer = (who + NODES - j) % NODES;
        hm_swim_input(&world->nodes[observer].swim, world->net.now, &self, &message);
        assert_int_equal(hm_swim_state(&world->nodes[observer].swim, &self.id),
                         HM_SWIM_STATE_STOPPING);
        drain(world, observer);
    }
}

TEST(test_refusals_do_not_end_the_grace_period_of_a_stopping_node)
{
    struct world *world = found(4, 0);
    run(world, 5000);
    announce_stopping(world, 7);
    kill(world, 7, true);
    run(world, 25000);
    assert_int_equal(reports_in_all(world), 0);
    start(world, 7, 2);
    run(world, 8000);
    assert_int_equal(reports_in_all(world), 0);
    struct hm_id id = net_peer(7).id;
    assert_int_equal(hm_swim_state(&world->nodes[6].swim, &id), HM_SWIM_STATE_ALIVE);
    assert_true(hm_swim_incarnation(&world->nodes[6].swim, &id) == BOOT(2));

    announce_stopping(world, 7); /* and this time it does not come back */
    kill(world, 7, true);
    run(world, 29000);
    assert_int_equal(reports_in_all(world), 0);
    run(world, 5000);
    assert_int_equal(reports(world, 7), WATCHED);
    end(world);
}

TEST(test_a_stopping_node_times_out_quickly)
{
    struct world *world = found(5, 0);
    run(world, 5000);
    announce_stopping(world, 7);
    kill(world, 7, false);
    run(world, 1900);
    assert_int_equal(reports_in_all(world), 0);
    run(world, 5000);
    assert_int_equal(reports(world, 7), WATCHED);
    end(world);
}

TEST(test_a_report_is_retracted)
{
    struct world *world = found(6, 0);
    run(world, 5000);
    announce_stopping(world, 9); /* a false claim: the node keeps running */
    run(world, 11000);
    kill(world, 9, true);
    run(world, 5000);
    assert_int_equal(reports(world, 9), WATCHED);
    start(world, 9, 2);
    run(world, 8000);
    assert_int_equal(reports(world, 9), 0);
    end(world);
}

TEST(test_forged_refusals_do_not_vote)
{
    struct world *world = found(7, 0);
    struct hm_id id = net_peer(1).id;
    run(world, 5000);
    for (unsigned i = 0; i < 1000; i++) { /* more refusals than outstanding pings */
        hm_swim_refused(&world->nodes[0].swim, world->net.now, &id);
        drain(world, 0);
        run(world, 1);
    }
    kill(world, 1, false); /* forged connection resets while acks are late */
    for (unsigned i = 0; i < 12; i++) {
        hm_swim_probe_now(&world->nodes[0].swim, world->net.now, &id);
        run(world, 10);
    }
    assert_int_equal(reports_in_all(world), 0);
    end(world);
}

/* Messages from unknown peers and confused members change no state and allocate no memory. */
TEST(test_unexpected_messages_change_no_state)
{
    struct hm_swim swim;
    struct hm_peer subject = net_peer(1);
    struct hm_peer unknown_peer = net_peer(2);
    struct hm_effect effect;
    hm_swim_init(&swim, &(struct hm_swim_config){.self = net_peer(0), .incarnation = BOOT(3)}, 1);
    hm_swim_watch(&swim, 1, &subject, 1);
    struct hm_message message = {.kind = HM_MSG_suspect};
    message.suspect.target = unknown_peer.id;
    assert_int_equal(hm_swim_input(&swim, 1, &unknown_peer, &message), HM_NOT_FOUND);
    message = (struct hm_message){.kind = HM_MSG_ack};
    assert_int_equal(hm_swim_input(&swim, 1, &subject, &message), HM_STALE);
    message = (struct hm_message){.kind = HM_MSG_stopping};
    assert_int_equal(hm_swim_input(&swim, 1, &unknown_peer, &message), HM_NOT_FOUND);
    message = (struct hm_message){.kind = HM_MSG_feed_quiet};
    assert_int_equal(hm_swim_input(&swim, 1, &subject, &message), HM_BAD_ARGUMENT);
    message = (struct hm_message){.kind = HM_MSG_suspect}; /* for a boot that never happened */
    message.suspect.target = net_peer(0).id;
    message.suspect.incarnation = UINT64_MAX;
    assert_int_equal(hm_swim_input(&swim, 1, &unknown_peer, &message), HM_STALE);
    assert_true(hm_swim_incarnation(&swim, &message.suspect.target) == BOOT(3));
    /* An inquiry about itself. */
    hm_swim_inquire(&swim, 1, &(struct hm_suspect){.target = net_peer(0).id});
    /* An inquiry without an address. */
    hm_swim_inquire(&swim, 1, &(struct hm_suspect){.target = net_peer(5).id});
    assert_int_equal(swim.count, 1);
    assert_false(hm_outbox_pop(&swim.outbox, &effect));

    message = (struct hm_message){.kind = HM_MSG_probe_request};
    message.probe_request.target = subject.id;
    message.probe_request.target_addr = subject.addr;
    for (unsigned i = 0; i < 8; i++) {
        bool fits = i < 4;
        assert_int_equal(hm_swim_input(&swim, 1, &unknown_peer, &message), fits ? HM_OK : HM_FULL);
    }
    for (size_t i = 2; i < 60; i++) {
        struct hm_peer requester = net_peer(i);
        hm_swim_input(&swim, 1, &requester, &message);
    }
    assert_int_equal(swim.indirect_count, HM_SWIM_INDIRECT_MAX);
    for (hm_ms now = 1; now < 1000; now += 10) {
        hm_swim_tick(&swim, now);
    }
    assert_int_equal(swim.indirect_count, 0);
    hm_swim_fini(&swim);
}

TEST(test_log_positions_propagate)
{
    struct hm_swim swim;
    struct hm_peer peer = net_peer(1);
    struct hm_effect effect;
    HM_LOCAL(hm_arena, arena);
    hm_swim_init(&swim, &(struct hm_swim_config){.self = net_peer(0), .incarnation = BOOT(3)}, 1);
    hm_swim_set_positions(&swim, (struct hm_feed_position){1, 5}, (struct hm_feed_position){1, 9});
    struct hm_message message = {.kind = HM_MSG_ping};
    message.ping.nonce = 77;
    assert_int_equal(hm_swim_input(&swim, 1, &peer, &message), HM_OK);
    assert_true(hm_outbox_pop(&swim.outbox, &effect));
    assert_int_equal(hm_message_decode_only(effect.message, HM_MSG_ack, &arena, &message), HM_OK);
    assert_int_equal(message.ack.nonce, 77);
    assert_int_equal(message.ack.members.position, 5);
    assert_int_equal(message.ack.state.position, 9);
    assert_true(hm_swim_deadline(&swim) == HM_NEVER);
    hm_swim_fini(&swim);
}

/* Peers that have exchanged messages use brief frames. A peer that does not reply to a brief
 * frame is probed with a full frame, and replies in full. */
TEST(test_known_peers_get_brief_frames)
{
    struct hm_swim swim;
    struct hm_peer peer = net_peer(1);
    HM_LOCAL(hm_arena, arena);
    struct hm_message ping;
    struct hm_message ack = {.kind = HM_MSG_ack};
    hm_swim_init(&swim, &(struct hm_swim_config){.self = net_peer(0), .incarnation = BOOT(1)}, 1);
    hm_swim_watch(&swim, 1, &peer, 1);
    for (unsigned round = 0; round < 3; round++) {
        bool answers_at_once = round != 1;
        hm_ms now = hm_swim_deadline(&swim);
        hm_swim_tick(&swim, now);
        assert_int_equal(next_sent(&swim, &arena, &ping).brief,
                         round > 0); /* the first is a full frame */
        assert_int_equal(ping.kind, HM_MSG_ping);
        assert_int_equal(ping.ping.wants, round > 0 ? 1 : 3);
        if (!answers_at_once) {
            uint32_t nonce = ping.ping.nonce;
            hm_swim_tick(&swim, now = hm_swim_deadline(&swim));
            assert_false(next_sent(&swim, &arena, &ping).brief);
            assert_int_equal(ping.ping.nonce, nonce);
            assert_int_equal(ping.ping.wants, 3);
        }
        ack.ack = (struct hm_ack){.nonce = ping.ping.nonce, .incarnation = BOOT(1)};
        assert_int_equal(hm_swim_input(&swim, now + 1, &peer, &ack), HM_OK);
        /* In the other direction, an ack uses the same form as its ping. */
        assert_int_equal(hm_swim_input(&swim, now + 1, &peer, &ping), HM_OK);
        assert_int_equal(next_sent(&swim, &arena, &ack).brief, !(ping.ping.wants & 2));
        assert_int_equal(ack.kind, HM_MSG_ack);
    }
    /* An indirect probe may target a node that has had no contact with this node. */
    struct hm_peer requester = net_peer(2);
    struct hm_message request = {.kind = HM_MSG_probe_request};
    request.probe_request = (struct hm_probe_request){1, peer.id, peer.addr};
    assert_int_equal(hm_swim_input(&swim, 20000, &requester, &request), HM_OK);
    assert_false(next_sent(&swim, &arena, &ping).brief);
    assert_int_equal(ping.ping.wants, 2);
    hm_swim_fini(&swim);
}

/* A temporary member has no regular probes that would reveal the end of a pause. */
TEST(test_an_inquiry_probes_a_member_that_was_reported_gone)
{
    struct hm_swim swim;
    const struct hm_suspect inquiry = {
        .target = {{2}}, .target_addr = {.family = 4, .ip = {10, 0, 0, 2}, .port = 9610}};
    hm_ms now = 1000;
    hm_swim_init(&swim, &(struct hm_swim_config){.self.id = {{1}}, .incarnation = BOOT(1)}, 1);
    hm_swim_inquire(&swim, now, &inquiry);
    for (; now < 6000; now++) {
        hm_swim_tick(&swim, now);
    }
    assert_int_equal(hm_swim_state(&swim, &inquiry.target), HM_SWIM_STATE_GONE);
    hm_swim_inquire(&swim, now, &inquiry);
    hm_swim_tick(&swim, now);
    assert_true(hm_swim_find(&swim, &inquiry.target)->probe.active);
    hm_swim_fini(&swim);
}
