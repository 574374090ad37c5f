/* A cluster of Raft engines in memory, driven by one seed. An oracle checks every step. */
#pragma once

#include "core/log/raft/raft.h"

struct cluster_totals {
    uint64_t applied; /* highest index that any node has applied */
    uint64_t elections;
    uint64_t reads;
    uint64_t changes;
    uint64_t crashes;
    uint64_t installs;
};

/* Runs `seed` with faults, heals the faults, and waits for the cluster to settle. Returns NULL,
 * or the violation in a static buffer. Adds to `totals`. */
const char *raft_cluster_run(uint64_t seed, struct cluster_totals *totals);

/* Voters with election times of 300 ms, and how long each disk needs for a sync. */
struct slow_disks {
    uint32_t voters;
    uint32_t min_ms[5];
    uint32_t max_ms[5];
    bool all_restart; /* false: only the leader stops, and stays down */
};

/* Elects a leader, slows the disks down, and then stops voters. `took` receives the time until a
 * new leader commits. Returns NULL or an error, like raft_cluster_run. */
const char *raft_cluster_slow(uint64_t seed, const struct slow_disks *disks, hm_ms *took);
