/* The faults of a run. The schedule is derived from the seed, and each fault is temporary. */
#pragma once

#include "tests/sim/disk.h"
#include "tests/sim/net.h"

/* name, weight */
#define SIM_FAULT_TABLE(X)                            \
    X(kill, 10)       /* kills the process only */    \
    X(power_cut, 10)  /* tears unsynced data */       \
    X(pause, 8)       /* suspends the process */      \
    X(isolate, 8)     /* partitions one node */       \
    X(split, 8)       /* two partitions */            \
    X(one_way, 8)     /* one link, one direction */   \
    X(deaf, 5)        /* a node receives nothing */   \
    X(relay, 5)       /* misdirects messages */       \
    X(bad_weather, 8) /* loss, duplicates, delays */  \
    X(slow_disk, 5)                                   \
    X(disk_errors, 5)                                 \
    X(full_disk, 5)                                   \
    X(read_errors, 3) /* the node cannot start */     \
    X(clock_rate, 5)  /* a clock runs slow or fast */ \
    X(clock_jump, 3)  /* the wall clock jumps */      \
    X(all_power, 1)   /* power cut everywhere */

enum sim_fault {
#define SIM_FAULT_ENUM(name, weight) SIM_FAULT_##name,
    SIM_FAULT_TABLE(SIM_FAULT_ENUM)
#undef SIM_FAULT_ENUM
        SIM_FAULT_COUNT,
};

/* The hooks through which faults are injected into a cluster. */
struct sim_fault_hooks {
    void (*crash)(void *context, size_t node, bool power);
    void (*start)(void *context, size_t node);
    void (*pause)(void *context, size_t node, hm_ms until);
    struct sim_disk *(*disk)(void *context, size_t node); /* NULL: no disk */
    /* NULL if clock faults are disabled. The node's clock runs at `permille` of the simulated
     * time, and its wall clock is offset by `ms`. */
    void (*clock_rate)(void *context, size_t node, uint32_t permille);
    void (*clock_jump)(void *context, size_t node, int64_t ms);
};

struct sim_faults {
    struct sim_world *world;
    struct sim_net *net;
    const struct sim_fault_hooks *hooks;
    void *context;
    size_t node_count;
    hm_ms until;   /* all faults end by this time */
    hm_ms gap_max; /* maximum time between faults; 0: random */
    bool enabled[SIM_FAULT_COUNT];
    uint64_t counts[SIM_FAULT_COUNT];
};

const char *sim_fault_name(enum sim_fault fault);

/* Starts the schedule. Each kind of fault is enabled for half of the seeds. */
void sim_faults_start(struct sim_faults *faults);
