/* A cluster of Raft engines in memory, driven by one seed. An oracle checks every step. */
#pragma once

#include "core/engine/raft.h"

struct cluster_totals {
    uint64_t applied; /* highest index that anyone applied */
    uint64_t elections;
    uint64_t reads;
    uint64_t changes;
    uint64_t crashes;
    uint64_t installs;
};

/* Runs `seed` through faults, heals it and waits for it to settle. NULL, or what was violated (in a
 * static buffer). Adds to `totals`. */
const char *raft_cluster_run(uint64_t seed, struct cluster_totals *totals);

/* Voters with election times of 300 ms, and how long each disk needs for a sync. */
struct slow_disks {
    uint32_t voters;
    uint32_t min_ms[5];
    uint32_t max_ms[5];
    bool all_restart; /* false: only the leader ends, and stays away */
};

/* The voters have a leader, their disks become slow, then voters end. Gives how long it takes until
 * a new leader commits. NULL, or what went wrong, as raft_cluster_run. */
const char *raft_cluster_slow(uint64_t seed, const struct slow_disks *disks, hm_ms *took);
