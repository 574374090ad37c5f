/* Runs the simulator with the deliberate bugs of planted.txt. The simulator must detect each
 * bug. */
#include "tests/sim/plant.h"
#include "tests/sim/run.h"
#include "tests/unit/log/raft/raft_cluster.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define SEEDS 10000u

const char *hm_planted_bug;

/* Runs Raft engines without a journal or clients, and checks after each step that everything they
 * acknowledge is on their disks. */
static bool run_engines(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    struct cluster_totals counted = {0};
    (void)loud;
    (void)totals;
    const char *violated = raft_cluster_run(seed, &counted);
    snprintf(why, 256, "%s", violated ? violated : "");
    return violated == NULL;
}

static const struct sim_kind engines = {.name = "engines", .run = run_engines};

static const struct sim_kind *kind_of(const char *name)
{
    if (strcmp(name, engines.name) == 0) {
        return &engines;
    }
    const struct sim_kind *kind = sim_kind_find(name);
    return kind ? kind : sim_scenario_find(name);
}

/* Searches for the bug in a child process, which stores its current seed in `seed`. A failed
 * assertion also counts as a detection. */
static bool find_bug(const struct sim_bug *bug, uint64_t seeds, volatile uint64_t *seed)
{
    const struct sim_kind *kind = kind_of(bug->kind);
    fflush(stdout);
    pid_t child = fork();
    if (child == 0) {
        struct sim_totals totals = {0};
        char why[256];
        hm_planted_bug = bug->name;
        bool found = false;
        for (*seed = bug->seed; !found && *seed - bug->seed < seeds; *seed += !found) {
            found = !kind->run(*seed, false, &totals, why);
        }
        if (found) {
            printf("found %s at seed %llu: %s\n", bug->name, (unsigned long long)*seed, why);
        } else {
            printf("NOT FOUND %s in %llu seeds\n", bug->name, (unsigned long long)seeds);
        }
        fflush(stdout);
        _exit(!found);
    }
    int status;
    if (child < 0 || waitpid(child, &status, 0) != child) {
        perror("sim: fork");
        return false;
    }
    if (WIFSIGNALED(status)) {
        printf("found %s at seed %llu: an assertion\n", bug->name, (unsigned long long)*seed);
    }
    bool is_found = WIFSIGNALED(status) || WEXITSTATUS(status) == 0;
    if (is_found && *seed != bug->seed) {
        printf("  record this seed; seed %llu misses the bug\n", (unsigned long long)bug->seed);
    }
    return is_found;
}

static bool is_requested(const char *bug, char **names)
{
    bool any = names[0] == NULL;
    for (; *names && !any; names++) {
        any = strcmp(*names, bug) == 0;
    }
    return any;
}

int sim_planted(char **arguments)
{
    uint64_t seeds = SEEDS;
    size_t requested = 0;
    size_t found = 0;
    uint64_t *seed =
        mmap(NULL, sizeof *seed, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (seed == MAP_FAILED) {
        perror("sim: mmap");
        return 1;
    }
    if (arguments[0] && strcmp(arguments[0], "--seeds") == 0 && arguments[1]) {
        seeds = strtoull(arguments[1], NULL, 10);
        arguments += 2;
    }
    for (const struct sim_suite *const *suite = sim_suites; *suite; suite++) {
        for (const struct sim_bug *bug = (*suite)->bugs; bug && bug->name; bug++) {
            if (is_requested(bug->name, arguments)) {
                requested++;
                found += find_bug(bug, seeds, seed);
            }
        }
    }
    printf("%zu of %zu planted bugs found\n", found, requested);
    return requested == 0 || found != requested;
}
