/* Mutation test for Raft: the clusters of raft_cluster.c must detect every planted bug. */
#include "tests/sim/plant.h"
#include "tests/unit/log/raft/raft_cluster.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define SEEDS_MAX 10000u

const char *hm_planted_bug;

static const struct {
    const char *name;
    uint64_t seed; /* detects the bug; if it no longer does, the following seeds are tried */
} bugs[] = {
    {"ack_before_durable", 1},
    {"ack_unverified", 6},
    {"campaign_on_undurable", 28},
    {"candidacy_not_persisted", 1},
    {"change_before_noop", 13},
    {"commit_beyond_match", 1},
    {"commit_unverified", 6},
    {"cut_always", 1},
    {"cut_keeps_writes", 135},
    {"figure_8", 1},
    {"install_before_durable", 8},
    {"leader_counts_undurable", 1},
    {"leads_after_failed_write", 2},
    {"learner_counts", 1},
    {"no_election_restriction", 10},
    {"no_lease_check", 3},
    {"no_prev_check", 32},
    {"no_prevote", 1},
    {"quorum_of_half", 1},
    {"read_before_apply", 8},
    {"read_before_noop", 1},
    {"round_of_older_term", 1345},
    {"stale_read", 41},
    {"term_not_durable", 1},
    {"two_changes", 19},
    {"vote_not_persisted", 1},
    {"votes_twice", 128},
};

/* Runs in a child process, because a planted bug may trigger an assertion, which also counts as
 * detection. */
static bool is_found(const char *bug, uint64_t first_seed)
{
    fflush(stdout);
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        hm_planted_bug = bug;
        struct cluster_totals totals = {0};
        for (uint64_t seed = first_seed; seed < first_seed + SEEDS_MAX; seed++) {
            const char *violated = raft_cluster_run(seed, &totals);
            if (violated) {
                printf("found  %-26s seed %llu: %s\n", bug, (unsigned long long)seed, violated);
                fflush(stdout);
                _exit(0);
            }
        }
        printf("MISSED %s\n", bug);
        fflush(stdout);
        _exit(1);
    }
    int status = 0;
    assert_int_equal(waitpid(child, &status, 0), child);
    if (WIFSIGNALED(status)) {
        printf("found  %-26s by an assertion\n", bug);
    }
    return WIFSIGNALED(status) || WEXITSTATUS(status) == 0;
}

TEST(test_planted_bugs_are_found)
{
    size_t found = 0;
    size_t count = sizeof bugs / sizeof *bugs;
    const char *one = getenv("HM_BUG");
    if (one) {
        assert_true(is_found(one, 1));
        return;
    }
    for (size_t i = 0; i < count; i++) {
        found += is_found(bugs[i].name, bugs[i].seed);
    }
    assert_int_equal(found, count);
}
