/* The functions of the command line: run a kind of simulation from seeds, a named scenario, or the
 * planted bugs. */
#pragma once

#include "tests/sim/faults.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The totals of all runs, shared between processes. */
struct sim_totals {
    uint64_t runs;
    uint64_t failed;
    uint64_t ms;
    uint64_t faults[SIM_FAULT_COUNT];
    uint64_t lost; /* lost messages */
    uint64_t doubled;
    uint64_t agreed; /* operations acknowledged, or events committed */
    uint64_t elections;
    uint64_t messages;
    uint64_t syncs;
    uint64_t renames; /* reused segments */
};

struct sim_kind {
    const char *name;
    /* Returns false, with the violated invariant in `why`, if the run fails. */
    bool (*run)(uint64_t seed, bool loud, struct sim_totals *totals, char why[256]);
    const char *agreed;      /* label for totals.agreed; NULL in a scenario, which has no totals */
    const char *description; /* for the usage text; NULL in a scenario */
};

/* A planted bug, and the kind or scenario and the seed that detect it. */
struct sim_bug {
    const char *name;
    const char *kind;
    uint64_t seed; /* if a change makes this seed miss the bug, the following seeds are tried */
};

/* The simulations of the core, or those of the module NAME, which defines sim_NAME_suite in its
 * tests. Each list ends with {0}, or is NULL. */
struct sim_suite {
    const struct sim_kind *kinds;
    const struct sim_kind *scenarios; /* also take a seed, but have no totals */
    const struct sim_bug *bugs;
};

/* Ends with NULL. The first kind of the first suite is the default. */
extern const struct sim_suite *const sim_suites[];

/* The lists of the core's suite. */
extern const struct sim_kind sim_core_kinds[];
extern const struct sim_kind sim_core_scenarios[];
extern const struct sim_bug sim_core_bugs[];

/* Return the kind or the scenario with this index in all suites, or NULL after the last. */
const struct sim_kind *sim_kind_at(size_t index);
const struct sim_kind *sim_scenario_at(size_t index);

/* Return NULL if no suite has a kind or a scenario of this name. */
const struct sim_kind *sim_kind_find(const char *name);
const struct sim_kind *sim_scenario_find(const char *name);

struct cluster_workload;

/* Runs the kind `cluster` with a module's workload on some of the control nodes. */
bool sim_run_workload(const struct cluster_workload *workload, uint64_t seed, bool loud,
                      struct sim_totals *totals, char why[256]);

/* Both return an exit code. NULL: lists the scenarios. */
int sim_scenario(const char *name, uint64_t seed);
/* Looks for all planted bugs, or those named; `arguments` end with NULL. */
int sim_planted(char **arguments);
