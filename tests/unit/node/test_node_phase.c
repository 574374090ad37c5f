/* Tests the phases of a node: which transitions are allowed, and that a stopped node stays
 * stopped. */
#include "core/node/runtime/phase.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "core/node/runtime/node_struct.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

/* Tries the transition in a child process. Returns true if an assertion aborted the child. */
static bool is_refused(struct hm_node *node, enum hm_node_phase from, enum hm_node_phase to)
{
    int status;
    pid_t child = fork();
    if (child == 0) {
        close(STDERR_FILENO); /* hide the expected assertion message */
        signal(SIGABRT, SIG_DFL);
        node->phase = from;
        hm_phase_enter(node, to, "test");
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    return WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT;
}

TEST(test_invalid_phase_transitions_are_rejected)
{
    struct cluster cluster = {0};
    start(&cluster, "c0", &control_module, true);
    struct hm_node *node = cluster.nodes[0];
    for (enum hm_node_phase phase = HM_PHASE_NEW; phase < HM_PHASE_COUNT; phase++) {
        assert_true(is_refused(node, phase, HM_PHASE_NEW));
        assert_true(is_refused(node, phase, phase));
        assert_true(is_refused(node, HM_PHASE_STOPPED, phase));
        assert_int_equal(is_refused(node, HM_PHASE_STOPPING, phase), phase != HM_PHASE_STOPPED);
        assert_int_equal(is_refused(node, phase, HM_PHASE_LEAVING), phase != HM_PHASE_MEMBER);
    }
    assert_false(is_refused(node, HM_PHASE_LEAVING, HM_PHASE_MEMBER));
    finish(&cluster);
}

/* The cluster's first entry is committed after the bootstrap node has already stopped. */
TEST(test_a_bootstrap_node_can_stop_before_its_first_commit)
{
    struct cluster cluster = {0};
    start(&cluster, "c0", &control_module, true);
    struct hm_node *node = cluster.nodes[0];
    while (!hm_node_is_leader(node)) {
        step(&cluster);
    }
    assert_int_equal(node->phase, HM_PHASE_BOOTSTRAPPING);
    hm_node_tick(node, hm_node_deadline(node)); /* it proposes the entry */
    hm_node_stop(node, node->now);
    drain(&cluster, 0);
    assert_true(hm_node_view(node)->cluster != 0);
    assert_int_equal(node->phase, HM_PHASE_STOPPED);
    finish(&cluster);
}
