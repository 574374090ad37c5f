/* The kinds of simulations, each of which runs one cluster from a seed. */
#include "tests/sim/byzantine.h"
#include "tests/sim/cluster.h"
#include "tests/sim/mass_recovery.h"
#include "tests/sim/members.h"
#include "tests/sim/replicated_log.h"
#include "tests/sim/roll_calls.h"
#include "tests/sim/run.h"

#include <stdio.h>

static void add_faults(struct sim_totals *totals, const struct sim_faults *faults,
                       const struct sim_net *net)
{
    for (size_t i = 0; i < SIM_FAULT_COUNT; i++) {
        totals->faults[i] += faults->counts[i];
    }
    totals->messages += net->sent;
    totals->lost += net->lost;
    totals->doubled += net->doubled;
}

static struct group group;

static bool run_group(struct sim_totals *totals, char why[256])
{
    group_start(&group);
    group_run(&group, group.options.until + 14000);
    group_check_end(&group);
    totals->runs++;
    totals->ms += group.world.now;
    add_faults(totals, &group.faults, &group.net);
    totals->agreed += group.acked;
    totals->elections += group.elections;
    for (size_t i = 0; i < group.options.nodes; i++) {
        totals->syncs += group.nodes[i].disk.synced;
        totals->renames += group.nodes[i].disk.renamed;
    }
    bool failed = group.world.failed;
    totals->failed += failed;
    snprintf(why, 256, "%s", group.world.why);
    group_fini(&group);
    return !failed;
}

static bool run_log(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    group_init(&group, seed, loud);
    return run_group(totals, why);
}

/* Participants are closed and opened again while their process runs. */
static bool run_closed(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    group_init(&group, seed, loud);
    group.options.closes = true;
    return run_group(totals, why);
}

static struct cluster cluster;

static bool run_nodes(struct sim_totals *totals, char why[256])
{
    cluster_start(&cluster);
    cluster_run(&cluster, cluster.until + cluster.settle_ms);
    cluster_check_end(&cluster);
    totals->runs++;
    totals->ms += cluster.world.now;
    add_faults(totals, &cluster.faults, &cluster.net);
    totals->agreed += cluster.highest;
    totals->elections += cluster.elections;
    for (size_t i = 0; i < cluster.count; i++) {
        totals->syncs += cluster.nodes[i].disk.synced;
        totals->renames += cluster.nodes[i].disk.renamed;
    }
    bool failed = cluster.world.failed;
    totals->failed += failed;
    snprintf(why, 256, "%s", cluster.world.why);
    cluster_fini(&cluster);
    return !failed;
}

static bool run_cluster(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    cluster_init(&cluster, seed, loud);
    return run_nodes(totals, why);
}

bool sim_run_workload(const struct cluster_workload *workload, uint64_t seed, bool loud,
                      struct sim_totals *totals, char why[256])
{
    cluster_init(&cluster, seed, loud);
    cluster.workload = workload;
    cluster.workload_node_count = sim_between(&cluster.world, 1, cluster.control_count);
    return run_nodes(totals, why);
}

/* Runs several consumers that often lag behind each other, and hosts that rejoin before all nodes
 * have learned of their removal. */
static bool run_churn(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    cluster_init(&cluster, seed, loud);
    cluster.churns = true;
    cluster.control_count = 3;
    cluster.dns_count = sim_between(&cluster.world, 2, 4);
    cluster.host_count = sim_between(&cluster.world, 2, 5);
    cluster.count = cluster.control_count + cluster.dns_count + cluster.host_count;
    return run_nodes(totals, why);
}

/* Runs lite hosts with several lease holders, one of which joins late. */
static bool run_lite(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    cluster_init(&cluster, seed, loud);
    cluster.upgrades = false;
    cluster.dns_count = sim_between(&cluster.world, 1, 4);
    cluster.host_count = sim_between(&cluster.world, 1, 2);
    cluster.count = cluster.control_count + cluster.dns_count + cluster.host_count;
    cluster.lite_count = sim_between(&cluster.world, 1, CLUSTER_LITES_MAX);
    cluster.brake_ms = sim_between(&cluster.world, 500, 6000);
    cluster.settle_ms = 52000;
    return run_nodes(totals, why);
}

/* Runs mass failures without other faults: hosts and lite hosts fail together or one at a time. */
static bool run_brake(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    cluster_init(&cluster, seed, loud);
    struct sim_world *world = &cluster.world;
    cluster.calm = true;
    cluster.upgrades = false;
    cluster.control_count = 3;
    cluster.dns_count = sim_between(world, 1, 2);
    cluster.host_count = sim_between(world, 3, 7);
    cluster.count = cluster.control_count + cluster.dns_count + cluster.host_count;
    cluster.lite_count = sim_between(world, 0, 4);
    cluster.brake_ms =
        sim_between(world, MASS_FAILURE_BRAKE_MIN_MS, MASS_FAILURE_BRAKE_MIN_MS + 4000);
    cluster.mass_failure.rounds = 2;
    cluster.settle_ms = 120000;
    return run_nodes(totals, why);
}

/* A majority of the control plane is lost in the midst of other faults, and recovered. */
static bool run_lost(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    cluster_init(&cluster, seed, loud);
    cluster.count += 3 - cluster.control_count;
    cluster.control_count = 3;
    cluster.recovers = true;
    return run_nodes(totals, why);
}

/* All control nodes have the same configuration: each may bootstrap the cluster, and exactly one
 * must. With some seeds, a few control nodes may only join. */
static bool run_bootstrap(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    cluster_init(&cluster, seed, loud);
    struct sim_world *world = &cluster.world;
    cluster.control_count = sim_between(world, 2, 3);
    cluster.dns_count = 1;
    cluster.host_count = 1;
    cluster.count = cluster.control_count + 2;
    uint64_t all = ((uint64_t)1 << cluster.control_count) - 1;
    cluster.founders = sim_chance(world, 700) ? all : sim_between(world, 1, all);
    cluster.wipes = cluster.control_count > 2;
    cluster.upgrades = false;
    return run_nodes(totals, why);
}

const struct sim_kind sim_core_kinds[] = {
    {"cluster", run_cluster, "events committed", "whole nodes"},
    {"churn", run_churn, "events committed", "members join and leave"},
    {"lost", run_lost, "events committed", "a majority of the control plane is lost"},
    {"lite", run_lite, "events committed", "with lite clients"},
    {"brake", run_brake, "events committed", "many hosts fail together"},
    {"bootstrap", run_bootstrap, "events committed", "any control node may bootstrap the cluster"},
    {"byzantine", sim_byzantine, "hostile frames", "one node attacks the others"},
    {"restricted", sim_byzantine_restricted, "hostile frames", "a host attacks its name list"},
    {"log", run_log, "operations acknowledged", "a replicated log alone"},
    {"closed", run_closed, "operations acknowledged",
     "a log whose participants are closed and reopened"},
    {"members", sim_members, "events committed", "membership alone"},
    {"crowd", sim_crowd, "nodes", "many nodes recover from the loss of the control plane"},
    {"rollcall", sim_roll_call, "nodes", "a mass failure, and a fault that misleads the leader"},
    {"rollcall_large", sim_roll_call_large, "nodes", "the same with hundreds of hosts"},
    {0},
};
