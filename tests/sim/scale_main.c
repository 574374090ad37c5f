/* scale: runs experiments with up to 100,000 nodes. Each experiment prints lines of the form `name
 * value`, and fails if a value misses its limit. */
#include "tests/sim/scale.h"

#include "core/base/memory.h"
#include "core/node/node.h"
#include "tests/sim/plant.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#ifdef HM_PLANTED
const char *hm_planted_bug;
#endif

#define SETTLE_MS      10000u
#define VIEW_REPAIR_MS 5000u /* time to complete the partial views after most nodes died */
#define KILLED         20u   /* nodes killed in turn; gives a mean within 4 % */
#define EVENTS         50u   /* events measured per condition */

static int broken;

static void print(const char *name, double value)
{
    printf("%s %.6g\n", name, value);
}

static void expect(bool condition, const char *what)
{
    if (!condition) {
        printf("BROKEN: %s\n", what);
        broken = 1;
    }
}

/* Checks every partial view against the rings at its position. Returns the share of live nodes
 * whose view is complete. */
static double check_slices(const struct scale *scale)
{
    size_t living = 0;
    size_t complete_count = 0;
    for (uint32_t i = 0; i < scale->count; i++) {
        if (scale->nodes[i].dead || scale->nodes[i].life != SCALE_IN) {
            continue;
        }
        int known = scale_check(scale, i);
        expect(known != 0, "a slice is not that of its position");
        living++;
        complete_count += known == 2;
    }
    return living ? (double)complete_count / (double)living : 1;
}

static uint32_t pick_living(struct scale *scale)
{
    uint32_t node;
    do {
        node = (uint32_t)hm_random_between(&scale->random, SCALE_CONTROLS, scale->count - 1);
    } while (scale->nodes[node].dead);
    return node;
}

/* ---- scaling ---- */

/* Makes a node unresponsive, and returns the time until its removal. */
static hm_ms time_removal(struct scale *scale)
{
    uint32_t node = pick_living(scale);
    hm_ms since = scale->now;
    scale_kill(scale, node, false);
    while (scale_is_member(scale, node) && scale->now < since + 20000) {
        scale_run(scale, scale->now + 1);
    }
    return scale->now - since;
}

static hm_ms silence(struct scale *scale, hm_ms *worst)
{
    hm_ms sum = 0;
    /* Most nodes stay alive. */
    unsigned turns = scale->count < 4 * KILLED ? scale->count / 4 : KILLED;
    for (unsigned i = 0; i < turns; i++) {
        hm_ms took = time_removal(scale);
        *worst = took > *worst ? took : *worst;
        sum += took;
        scale_run(scale, scale->now + 137 + 31 * (i % 10));
    }
    return sum / turns;
}

static void event_to_all(struct scale *scale)
{
    scale_emit(scale);
    hm_ms since = scale->now + 5;
    hm_ms last = 0;
    scale_run(scale, scale->now + 1000);
    size_t got = 0;
    size_t living = 0;
    for (uint32_t i = 0; i < scale->count; i++) {
        const struct scale_node *node = &scale->nodes[i];
        living += !node->dead;
        got += !node->dead && node->event_at >= since;
        if (!node->dead && node->event_at > last) {
            last = node->event_at;
        }
    }
    print("event_hops", (double)(last - since) / 2.0);
    print("event_reached", (double)got / (double)living);
    expect(got == living, "an event did not reach everybody within a second");
}

/* Emits a few events, so that the broadcast tree prunes the links that deliver only duplicates. */
static void grow_tree(struct scale *scale)
{
    for (unsigned i = 0; i < 8; i++) {
        scale_emit(scale);
        scale_run(scale, scale->now + 500);
    }
}

/* Measures the costs at one cluster size. Round trips take between `line_ms` / 2 and `line_ms`. */
static int law(uint32_t count, uint64_t seed, hm_ms line_ms)
{
    struct scale scale;
    size_t heap = scale_heap_bytes();
    clock_t began = clock();
    hm_ms worst = 0;
    scale_init(&scale, seed, count, count);
    scale.delay_min = line_ms == 4 ? 2 : line_ms / 4;
    scale.delay_max = line_ms / 2;
    scale_run(&scale, SETTLE_MS);
    uint64_t bytes = scale.totals.bytes;
    scale_run(&scale, SETTLE_MS + 20000);
    double idle = (double)(scale.totals.bytes - bytes) / 20.0 / count;
    print("idle_bytes_a_second", idle);
    expect(idle < 300, "nodes with nothing to tell send much");
    print("heap_bytes_a_node", (double)(scale_heap_bytes() - heap - scale.state_bytes) / count);
    print("list_bytes_a_member", (double)scale.state_bytes / count);
    grow_tree(&scale);
    event_to_all(&scale);
    /* Without a grace period, a node is removed at the moment at which it would be marked. */
    print("silent_detected_mean_ms", (double)silence(&scale, &worst));
    print("silent_detected_worst_ms", (double)worst);
    expect(worst < 2000 + 10 * line_ms, "a silent node was a member for too long");
    scale.verdict.config.grace_ms = HM_UNRESPONSIVE_GRACE_MS;
    print("silent_removed_ms", (double)time_removal(&scale));
    expect(scale.totals.healthy_removed == 0, "a healthy node was removed");
    scale_run(&scale, scale.now < 60000 ? 60000 : scale.now + 2000);
    expect(check_slices(&scale) >= 1, "a slice is not whole");
    print("cpu_seconds", (double)(clock() - began) / CLOCKS_PER_SEC);
    print("simulated_seconds", (double)scale.now / 1000);
    scale_fini(&scale);
    return broken;
}

/* ---- failures ---- */

/* 1 % of the nodes intermittently lose all packets in one direction (`flips`), or lose 80 % in both
 * directions. Only these nodes may be removed. */
static int loss(uint32_t count, uint64_t seed, bool flips)
{
    struct scale scale;
    scale_init(&scale, seed, count, count);
    scale_run(&scale, SETTLE_MS);
    grow_tree(&scale);
    uint32_t sick = count / 100 ? count / 100 : 1;
    uint32_t *ids = hm_alloc(sick, sizeof *ids);
    for (uint32_t i = 0; i < sick; i++) {
        do {
            ids[i] = pick_living(&scale);
        } while (scale.nodes[ids[i]].in_permille);
        scale.nodes[ids[i]].in_permille = 1;
    }
    for (unsigned turn = 0; turn < 6; turn++) {
        for (uint32_t i = 0; i < sick; i++) {
            scale.nodes[ids[i]].in_permille = flips ? (turn % 2 == 0 ? 1000 : 1) : 800;
            scale.nodes[ids[i]].out_permille = flips ? 1 : 800;
        }
        scale_run(&scale, scale.now + 10000);
    }
    uint32_t left = 0;
    for (uint32_t i = 0; i < sick; i++) {
        left += scale.nodes[ids[i]].life == SCALE_IN && scale_is_member(&scale, ids[i]);
    }
    print("sick", sick);
    print("removed", (double)scale.totals.removed);
    print("healthy_removed", (double)scale.totals.healthy_removed);
    print("batches", (double)scale.totals.fail_batches);
    expect(scale.totals.healthy_removed == 0, "a healthy node was removed");
    expect(flips || left == 0, "a sick node was not removed");
    expect(scale.totals.removed == (flips ? 3 : 1) * sick, "others than the sick were removed");
    /* One batch per turn. In large clusters, a few lossy nodes take longer to confirm. */
    expect(scale.totals.fail_batches <= (flips || count <= 3000 ? 3 : 5), "in too many batches");
    check_slices(&scale);
    hm_free(ids);
    scale_fini(&scale);
    return broken;
}

/* Returns the share of live nodes that have reached this feed position. */
static double share_at(const struct scale *scale, uint64_t position)
{
    size_t living = 0;
    size_t reached_count = 0;
    for (uint32_t i = 0; i < scale->count; i++) {
        const struct scale_node *node = &scale->nodes[i];
        living += !node->dead;
        reached_count += !node->dead && hm_feed_current_position(&node->feed).position >= position;
    }
    return living ? (double)reached_count / (double)living : 1;
}

/* Kills `percent` of the nodes at once, except control nodes. */
static int massacre(uint32_t count, uint64_t seed, uint32_t percent)
{
    struct scale scale;
    scale_init(&scale, seed, count, count);
    scale_run(&scale, SETTLE_MS);
    grow_tree(&scale);
    for (uint32_t i = SCALE_CONTROLS; i < count; i++) {
        if (hm_random_below(&scale.random, 100) < percent) {
            scale_kill(&scale, i, false);
        }
    }
    hm_ms died = scale.now;
    uint64_t next = hm_state_view(scale.state)->members_position + 1;
    hm_ms repaired_at = 0;
    double reached = 0;
    double needed = percent == 50 ? 1 : percent == 80 ? 0.999 : 0.99;
    size_t living = 0;
    for (uint32_t i = 0; i < count; i++) {
        living += !scale.nodes[i].dead;
    }
    scale_emit(&scale);
    while (scale.now < died + 30000 && (repaired_at == 0 || scale.now < died + VIEW_REPAIR_MS)) {
        scale_run(&scale, scale.now + 100);
        uint64_t members = hm_state_view(scale.state)->total;
        if (scale.now - died == VIEW_REPAIR_MS) {
            reached = share_at(&scale, next);
        }
        if (!repaired_at && members == living && scale_views_seem_complete(&scale) &&
            check_slices(&scale) >= 1) {
            repaired_at = scale.now;
        }
    }
    print("survivors", (double)living);
    print("got_the_next_event", reached);
    print("whole_again_ms", repaired_at ? (double)(repaired_at - died) : -1);
    print("batches", (double)scale.totals.fail_batches);
    print("fresh_slices", (double)scale.totals.fresh_slices);
    print("members", (double)hm_state_view(scale.state)->total);
    expect(reached >= needed, "too few survivors got the next event");
    expect(repaired_at != 0 && repaired_at - died <= VIEW_REPAIR_MS,
           "the graph is not whole again in time");
    expect(scale.totals.healthy_removed == 0, "a healthy node was removed");
    scale_fini(&scale);
    return broken;
}

/* Emits an event, and returns the milliseconds from its commit until all live nodes have it. */
static double event_takes(struct scale *scale)
{
    uint64_t next = hm_state_view(scale->state)->members_position + 1;
    scale_emit(scale);
    while (hm_state_view(scale->state)->members_position < next) {
        scale_run(scale, scale->now + 1);
    }
    hm_ms since = scale->now;
    while (share_at(scale, next) < 1 && scale->now < since + 5000) {
        scale_run(scale, scale->now + 1);
    }
    hm_ms took = scale->now - since;
    scale_run(scale, since + 500); /* let late messages arrive */
    return (double)took;
}

/* Measures event propagation without faults, past a node that has just died, and with 1 % datagram
 * loss. */
static int events(uint32_t count, uint64_t seed)
{
    struct scale scale;
    double calm = 0;
    double past = 0;
    double worst = 0;
    double lossy = 0;
    scale_init(&scale, seed, count, count);
    scale_run(&scale, SETTLE_MS);
    grow_tree(&scale);
    uint64_t payloads = scale.totals.payloads;
    for (unsigned i = 0; i < EVENTS; i++) {
        calm += event_takes(&scale) / EVENTS;
    }
    double copies = (double)(scale.totals.payloads - payloads) / EVENTS / count;
    scale.loss_permille = 10;
    for (unsigned i = 0; i < EVENTS; i++) {
        lossy += event_takes(&scale) / EVENTS;
    }
    scale.loss_permille = 0;
    unsigned deaths = count < 4 * EVENTS ? count / 4 : EVENTS;
    for (unsigned i = 0; i < deaths; i++) {
        scale_kill(&scale, pick_living(&scale), false);
        double took = event_takes(&scale);
        past += took / deaths;
        worst = took > worst ? took : worst;
        scale_run(&scale, scale.now + 2500); /* until the dead node is removed */
    }
    print("copies_a_node", copies);
    print("to_all_ms", calm);
    print("to_all_with_loss_ms", lossy);
    print("past_a_dead_node_ms", past);
    print("past_a_dead_node_worst_ms", worst);
    expect(copies <= 1.1, "events were sent more often than is needed");
    expect(calm <= 60, "events took too long");
    expect(past <= 100, "a node that dies holds events up");
    scale_fini(&scale);
    return broken;
}

/* A third of the nodes stall repeatedly, as in Lifeguard's interval experiment. A node that stalls
 * beyond the suspicion timeout may be removed, but a healthy node may not. */
static int stalls(uint32_t count, uint64_t seed, hm_ms duration, bool may_go)
{
    struct scale scale;
    scale_init(&scale, seed, count, count);
    scale_run(&scale, SETTLE_MS);
    for (unsigned turn = 0; turn < 30; turn++) {
        for (uint32_t i = SCALE_CONTROLS; i < count; i += 3) {
            if (hm_random_chance(&scale.random, 500)) {
                scale_pause(&scale, i, hm_random_between(&scale.random, duration / 2, duration));
            }
        }
        scale_run(&scale, scale.now + 2000);
    }
    print("removed", (double)scale.totals.removed);
    print("healthy_removed", (double)scale.totals.healthy_removed);
    print("healthy_reported", (double)scale.totals.healthy_reported);
    expect(may_go || scale.totals.removed == 0, "somebody who only stood still was removed");
    expect(scale.totals.healthy_reported == 0, "a healthy node was reported");
    check_slices(&scale);
    scale_fini(&scale);
    return broken;
}

/* All nodes join within one second. */
static int bootstrap(uint32_t count, uint64_t seed)
{
    struct scale scale;
    hm_ms since;
    scale_init(&scale, seed, count, SCALE_CONTROLS);
    scale_run(&scale, 1000);
    since = scale.now;
    for (uint32_t i = SCALE_CONTROLS; i < count; i++) {
        if (i % (count / 1000 + 1) == 0) {
            scale_run(&scale, scale.now + 1);
        }
        scale_join(&scale, i);
    }
    while (scale.now < since + 60000 &&
           (hm_state_view(scale.state)->total < count || !scale_views_seem_complete(&scale) ||
            check_slices(&scale) < 1)) {
        scale_run(&scale, scale.now + 50);
    }
    print("all_in_ms", (double)(scale.now - since));
    print("batches", (double)scale.totals.join_batches);
    print("fresh_slices", (double)scale.totals.fresh_slices);
    expect(scale.now - since <= (count <= 2000 ? 5000u : 30000u), "it took too long");
    expect(count > 2000 || scale.totals.join_batches <= 8, "in too many batches");
    expect(scale.totals.removed == 0, "somebody was removed meanwhile");
    scale_fini(&scale);
    return broken;
}

/* Nodes join and leave, and every partial view must be correct at all times. */
static int churn(uint32_t count, uint64_t seed)
{
    struct scale scale;
    scale_init(&scale, seed, count, count / 2);
    uint32_t next = count / 2;
    scale_run(&scale, 2000);
    for (unsigned turn = 0; turn < 400 && !broken; turn++) {
        if (turn % 4 == 0 && next < count) {
            scale_join(&scale, next++);
        }
        if (turn % 13 == 0) {
            uint32_t node = pick_living(&scale);
            if (scale.nodes[node].life == SCALE_IN) {
                scale_kill(&scale, node, turn % 2 == 0);
            }
        }
        scale_run(&scale, scale.now + 1 + hm_random_below(&scale.random, 60));
        check_slices(&scale);
    }
    scale_run(&scale, scale.now + 10000);
    double complete_share = check_slices(&scale);
    print("whole", complete_share);
    expect(complete_share >= 1, "a slice is not whole in the end");
    expect(scale.totals.healthy_removed == 0, "a healthy node was removed");
    scale_fini(&scale);
    return broken;
}

static const char usage[] =
    "scale law|far|events|flips|loss|kill50|kill80|kill90|stalls|cycles|bootstrap|churn NODES "
    "[SEED]\n";

int main(int argc, char **argv)
{
    uint32_t count = argc > 2 ? (uint32_t)strtoul(argv[2], NULL, 10) : 0;
    uint64_t seed = argc > 3 ? strtoull(argv[3], NULL, 10) : 1;
#ifdef HM_PLANTED
    hm_planted_bug = getenv("HM_PLANT");
#endif
    if (count < 10 || count > 200000) {
        fputs(usage, stderr);
        return 2;
    }
    if (strcmp(argv[1], "law") == 0) {
        return law(count, seed, 4);
    }
    if (strcmp(argv[1], "far") == 0) {
        return law(count, seed, 400);
    }
    if (strcmp(argv[1], "events") == 0) {
        return events(count, seed);
    }
    if (strcmp(argv[1], "flips") == 0 || strcmp(argv[1], "loss") == 0) {
        return loss(count, seed, argv[1][0] == 'f');
    }
    if (strncmp(argv[1], "kill", 4) == 0) {
        return massacre(count, seed, (uint32_t)strtoul(argv[1] + 4, NULL, 10));
    }
    if (strcmp(argv[1], "stalls") == 0) {
        return stalls(count, seed, 1000, false);
    }
    if (strcmp(argv[1], "cycles") == 0) {
        return stalls(count, seed, 4000, true);
    }
    if (strcmp(argv[1], "bootstrap") == 0) {
        return bootstrap(count, seed);
    }
    if (strcmp(argv[1], "churn") == 0) {
        return churn(count, seed);
    }
    fputs(usage, stderr);
    return 2;
}
