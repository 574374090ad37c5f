/* Tests the setting `control.unresponsive_grace` on clusters of complete nodes. */
#include "core/node/control/member_removal_internal.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

enum { DNS = 3, FIRST_HOST = 5, SEEDS = 4, GRACE_MS = 20000, DETECTION_MS = 6000 };

static void start_cluster(struct cluster *cluster, size_t size)
{
    start_seven(cluster);
    while (cluster->count < size) {
        start(cluster, (char[]){(char)('a' + cluster->count), 0}, &host_module, false);
    }
    for (size_t i = 0; i < DNS; i++) {
        cluster->nodes[i]->member_removal->decision.config.grace_ms = GRACE_MS;
    }
    run_for(cluster, 31000 + 200 * cluster->seed);
    assert_int_equal(members(cluster, DNS), size);
}

/* A paused machine neither responds to packets nor refuses them. */
static void set_paused(struct cluster *cluster, size_t number, bool is_paused)
{
    cluster->dead[number] = is_paused;
    cluster->no_datagrams[number] = is_paused;
    cluster->no_streams[number] = is_paused;
}

static void run_without_removal(struct cluster *cluster, hm_ms duration_ms)
{
    for (hm_ms end = cluster->now + duration_ms; cluster->now < end;) {
        step(cluster);
        assert_int_equal(members(cluster, DNS), cluster->count);
        assert_int_equal(instances(cluster, DNS, "web"), cluster->count - FIRST_HOST);
    }
}

TEST(test_each_pause_gets_the_full_period)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct cluster cluster = {.seed = seed};
        start_cluster(&cluster, seed % 2 ? 7 : NODES_MAX);
        const size_t paused[] = {FIRST_HOST, FIRST_HOST, leader_of(&cluster)};
        HM_EACH(paused, HM_COUNT(paused), number) {
            set_paused(&cluster, *number, true);
            run_without_removal(&cluster, GRACE_MS);
            set_paused(&cluster, *number, false);
            run_without_removal(&cluster, 3000);
        }
        run_without_removal(&cluster, GRACE_MS);
        finish(&cluster);
    }
}

/* Most observers fail too, so the decisions depend on the reports of their substitutes. */
TEST(test_unresponsive_members_are_removed_after_the_period)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct cluster cluster = {.seed = seed};
        start_cluster(&cluster, NODES_MAX);
        for (size_t i = FIRST_HOST; i < NODES_MAX; i++) {
            set_paused(&cluster, i, true);
        }
        run_without_removal(&cluster, GRACE_MS);
        run_for(&cluster, 2 * DETECTION_MS);
        assert_int_equal(members(&cluster, DNS), FIRST_HOST);
        finish(&cluster);
    }
}

/* The leader is an observer of only some of these hosts. */
TEST(test_a_crash_gets_no_grace)
{
    struct cluster cluster = {0};
    start_cluster(&cluster, NODES_MAX);
    for (size_t i = NODES_MAX - 1; i >= FIRST_HOST; i--) {
        cluster.dead[i] = true;
        run_for(&cluster, 2000);
        assert_int_equal(members(&cluster, DNS), i);
        run_for(&cluster, 8000);
    }
    finish(&cluster);
}

TEST(test_a_crash_ends_the_period)
{
    struct cluster cluster = {0};
    start_cluster(&cluster, 7);
    set_paused(&cluster, FIRST_HOST, true);
    run_without_removal(&cluster, DETECTION_MS);
    cluster.no_datagrams[FIRST_HOST] = false;
    run_for(&cluster, 2000);
    assert_int_equal(members(&cluster, DNS), 6);
    finish(&cluster);
}

TEST(test_a_shutdown_gets_no_grace)
{
    struct cluster cluster = {0};
    start_cluster(&cluster, 7);
    hm_node_stop(cluster.nodes[FIRST_HOST], cluster.now);
    drain(&cluster, FIRST_HOST);
    set_paused(&cluster, FIRST_HOST, true);
    run_for(&cluster, GRACE_MS / 2);
    assert_int_equal(members(&cluster, DNS), 6);
    finish(&cluster);
}
