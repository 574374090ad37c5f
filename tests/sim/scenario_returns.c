/* Scenarios with control nodes that return with a rolled-back disk, or after they were replaced. */
#include "tests/node_inside.h"
#include "tests/sim/cluster.h"
#include "tests/sim/scenario.h"

#include <stdio.h>
#include <string.h>

#define ROUNDS  3u
#define STEP_MS 50u
#define BACK_MS 8000u /* time for a returning node to catch up */

static struct cluster cluster;

static void begin(uint64_t seed, bool loud, size_t controls)
{
    cluster_init(&cluster, seed, loud);
    cluster.control_count = controls;
    cluster.dns_count = 1;
    cluster.host_count = 1;
    cluster.count = controls + 2;
    cluster.calm = true;
    cluster.upgrades = false;
    cluster_start(&cluster);
    cluster_run(&cluster, cluster.world.now + 10000);
}

static bool finish(char why[256])
{
    if (!cluster.world.failed) {
        cluster_run(&cluster, cluster.world.now + 10000);
        cluster_check_end(&cluster);
    }
    bool passed = !cluster.world.failed;
    snprintf(why, 256, "%s", cluster.world.why);
    cluster_fini(&cluster);
    return passed;
}

static void crash_node(size_t slot)
{
    cluster_crash(&cluster, slot, sim_chance(&cluster.world, 500));
    sim_net_died(&cluster.net, slot, false);
}

static size_t leader(void)
{
    for (size_t i = 0; i < cluster.control_count; i++) {
        if (cluster.nodes[i].runs && hm_node_is_leader(cluster.nodes[i].node)) {
            return i;
        }
    }
    return CLUSTER_NODES_MAX;
}

/* Gets a control node's status and the number of voters from the leader. Returns false if there is
 * no leader or the node is not listed. */
static bool describe(size_t slot, struct hm_control_node *out, size_t *voting)
{
    struct hm_arena arena = {0};
    struct hm_message message;
    const struct hm_control_reply *reply = &message.control_reply;
    bool found = false;
    *voting = 0;
    if (leader() == CLUSTER_NODES_MAX) {
        return false;
    }
    hm_buf_clear(&cluster.reply);
    cluster_send_request(&cluster.nodes[leader()], CLUSTER_CONNECTION,
                         &(struct hm_message){.kind = HM_MSG_control_query});
    if (hm_message_decode_only(hm_buf_view(&cluster.reply), HM_MSG_control_reply, &arena,
                               &message) == HM_OK) {
        for (uint32_t i = 0; i < reply->nodes_count; i++) {
            *voting += reply->nodes[i].voting;
            if (hm_id_equal(&reply->nodes[i].id, &cluster.nodes[slot].id)) {
                *out = reply->nodes[i];
                found = true;
            }
        }
    }
    hm_arena_fini(&arena);
    return found;
}

static bool is_back(size_t slot, bool votes, size_t voters)
{
    struct hm_control_node node = {0};
    size_t voting;
    return cluster.nodes[slot].runs && describe(slot, &node, &voting) && node.voting == votes &&
           voting == voters && node.lag == 0 && hm_node_is_ready(cluster.nodes[slot].node);
}

static void await(size_t slot, bool votes, size_t voters, hm_ms time)
{
    struct sim_world *world = &cluster.world;
    hm_ms end = world->now + time;
    while (world->now < end && !world->failed && !is_back(slot, votes, voters)) {
        cluster_run(&cluster, world->now + STEP_MS);
    }
    if (!world->failed && !is_back(slot, votes, voters)) {
        sim_fail(world, "%s is not whole again", cluster.nodes[slot].config.name.text);
    }
}

static void emit(const char *name)
{
    struct hm_message message = {.kind = HM_MSG_emit, .emit.name = hm_bytes_of_text(name)};
    uint64_t before = cluster.highest;
    if (!cluster.world.failed && leader() < CLUSTER_NODES_MAX) {
        cluster_send_request(&cluster.nodes[leader()], CLUSTER_CONNECTION, &message);
        cluster_run(&cluster, cluster.world.now + 500);
    }
    if (cluster.highest == before) {
        sim_fail(&cluster.world, "nothing is committed");
    }
}

/* Restarts a node with a new boot number, derived from the clock. */
static void boot(size_t slot)
{
    cluster.nodes[slot].config.boot_min = cluster.world.now;
    cluster_boot(&cluster, slot);
}

/* A control node's disk is rolled back, with or without a restart or a leader change since the
 * snapshot. The node must recover soon, and then any other node may fail. */
bool scenario_node_rollback(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    static struct sim_image image;
    struct sim_world *world = &cluster.world;
    (void)totals;
    begin(seed, loud, 3);
    cluster.puts_aside = true;
    for (size_t i = 0; i < ROUNDS && !world->failed; i++) {
        size_t slot = (size_t)sim_between(world, 0, 2);
        size_t other = (slot + (size_t)sim_between(world, 1, 2)) % 3;
        struct cluster_node *node = &cluster.nodes[slot];
        bool starts = sim_chance(world, 500);
        sim_disk_copy(&node->disk, &image);
        if (starts) {
            crash_node(slot);
            boot(slot);
            await(slot, true, 3, BACK_MS);
        }
        emit("first");
        emit("second");
        crash_node(slot);
        if (starts && sim_chance(world, 500)) {
            crash_node(other);
            boot(other);
            cluster_run(&cluster, world->now + 2000);
        }
        struct hm_id id = node->id;
        sim_trace(world, "%s: set back", node->config.name.text);
        sim_disk_set_back(&node->disk, &image);
        boot(slot);
        cluster_run(&cluster, world->now + 500); /* the rollback is detected */
        await(slot, true, 3, BACK_MS);
        if (!world->failed && !hm_id_equal(&id, &node->id)) {
            sim_fail(world, "%s has another id", node->config.name.text);
        }
        /* The node abstains until any vote that it has forgotten has expired. */
        for (hm_ms end = world->now + BACK_MS;
             world->now < end && hm_raft_abstains(node->node->control.raft);) {
            cluster_run(&cluster, world->now + 100);
        }
        crash_node(other);
        cluster_run(&cluster, world->now + 2000);
        emit("third");
        boot(other);
        await(other, true, 3, BACK_MS);
    }
    sim_image_fini(&image);
    return finish(why);
}

/* A voter is killed, and other nodes replace it and all voters that it knew. After its restart, the
 * node must soon be a member and a learner. */
bool scenario_replaced(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    struct sim_world *world = &cluster.world;
    (void)totals;
    begin(seed, loud, 6);
    size_t voters[3];
    size_t count = 0;
    for (size_t i = 0; i < 6 && count < 3; i++) {
        struct hm_control_node node = {0};
        size_t voting;
        if (describe(i, &node, &voting) && node.voting) {
            voters[count++] = i;
        }
    }
    size_t away = (size_t)sim_between(world, 1, 3);
    for (size_t i = 0; i < away && !world->failed; i++) {
        crash_node(voters[i]);
        cluster_run(&cluster, world->now + 10000);
        emit("without it");
    }
    if (!world->failed) {
        boot(voters[0]);
        await(voters[0], false, 3, 4000);
    }
    for (size_t i = 1; i < away && !world->failed; i++) {
        boot(voters[i]);
    }
    return finish(why);
}

/* Starts a control node again with the role of another node. */
static void boot_as(size_t slot, size_t like)
{
    struct cluster_node *node = &cluster.nodes[slot];
    node->modules[0] = cluster.nodes[like].modules[0];
    node->config.roles[0] = cluster.nodes[like].config.roles[0];
    boot(slot);
}

/* A voter is offline until it is replaced, and restarts without role control. It must detect that
 * it is no longer a voter. */
bool scenario_role_ends_offline(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    struct sim_world *world = &cluster.world;
    struct hm_control_node node = {0};
    size_t voting = 0;
    size_t slot = 0;
    (void)totals;
    begin(seed, loud, 4);
    cluster.puts_aside = true;
    while (slot < 3 && (!describe(slot, &node, &voting) || !node.voting)) {
        slot++;
    }
    crash_node(slot);
    cluster_run(&cluster, world->now + sim_between(world, 5000, 40000));
    boot_as(slot, cluster.control_count);
    const struct cluster_node *host = &cluster.nodes[slot];
    for (hm_ms end = world->now + BACK_MS;
         !world->failed &&
         !(host->runs && !host->node->control.raft && hm_node_is_ready(host->node));) {
        cluster_run(&cluster, world->now + STEP_MS);
        if (world->now > end) {
            sim_fail(world, "%s still takes itself for a control node", host->config.name.text);
        }
    }
    return finish(why);
}

/* Runs until one of the two nodes has been removed from the log, and returns its slot. */
static size_t await_replaced(const size_t slots[2], hm_ms time)
{
    struct sim_world *world = &cluster.world;
    struct hm_control_node node;
    size_t voting = 0;
    for (hm_ms end = world->now + time; world->now < end && !world->failed;) {
        cluster_run(&cluster, world->now + STEP_MS);
        for (size_t i = 0; i < 2; i++) {
            if (!describe(slots[i], &node, &voting) && voting == 3) {
                return slots[i];
            }
        }
    }
    sim_fail(world, "nobody takes the place of a voter that gives it up");
    return slots[0];
}

/* Two of three voters drop role control at the same time, with only one spare control node. The
 * spare replaces one voter, and the other continues to vote. When the replaced node regains the
 * role, the second voter is released too. */
bool scenario_role_returns(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    struct sim_world *world = &cluster.world;
    struct hm_control_node node = {0};
    size_t voting = 0;
    size_t slots[2];
    size_t count = 0;
    (void)totals;
    begin(seed, loud, 4);
    cluster.puts_aside = true;
    size_t spared = (size_t)sim_between(world, 0, 3);
    for (size_t i = 0; i < 4 && count < 2; i++) {
        if (i != spared && describe(i, &node, &voting) && node.voting) {
            slots[count++] = i;
        }
    }
    crash_node(slots[0]);
    crash_node(slots[1]);
    for (size_t i = 0; i < 2; i++) {
        boot_as(slots[i], cluster.control_count); /* a node without role control */
    }
    size_t replaced = await_replaced(slots, 10000);
    emit("with one of them");
    cluster_run(&cluster, world->now + sim_between(world, 0, 3000));
    if (!world->failed) {
        crash_node(replaced);
        boot_as(replaced, spared);
        await(replaced, true, 3, BACK_MS);
        slots[0] = slots[1] = slots[replaced == slots[0]];
        (void)await_replaced(slots, 10000);
        emit("with none of them");
    }
    return finish(why);
}

/* Runs small clusters with random faults until the operator has revoked and reinstalled a control
 * node. Fails if that never happens, so that the simulation cannot lose this coverage unnoticed. */
bool scenario_control_revoked(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    const uint64_t attempts = 30;
    (void)totals;
    for (uint64_t i = 0; i < attempts; i++) {
        cluster_init(&cluster, seed * attempts + i, loud);
        cluster.control_count = 3;
        cluster.dns_count = 1;
        cluster.host_count = 1;
        cluster.count = 5;
        cluster.revokes = true;
        cluster_start(&cluster);
        cluster_run(&cluster, cluster.until + cluster.settle_ms);
        cluster_check_end(&cluster);
        bool has_failed = cluster.world.failed;
        bool is_covered = cluster.reinstalled_controls > 0;
        snprintf(why, 256, "%s", cluster.world.why);
        cluster_fini(&cluster);
        if (has_failed || is_covered) {
            return !has_failed;
        }
    }
    snprintf(why, 256, "the operator never revoked a control node");
    return false;
}
