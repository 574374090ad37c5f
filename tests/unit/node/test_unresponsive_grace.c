/* Tests the setting `control.unresponsive_grace` and its automatic default on clusters of complete
 * nodes. */
#include "core/node/control/member_removal_internal.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

enum { DNS = 3, FIRST_HOST = 5, SEEDS = 4, GRACE_MS = 20000, DETECTION_MS = 6000 };

static void set_grace(struct cluster *cluster, hm_ms grace_ms)
{
    for (size_t i = 0; i < DNS; i++) {
        cluster->nodes[i]->config.unresponsive_grace_ms = grace_ms;
        cluster->nodes[i]->config.has_unresponsive_grace = true;
    }
}

static void start_cluster(struct cluster *cluster, size_t size)
{
    start_seven(cluster);
    while (cluster->count < size) {
        start(cluster, (char[]){(char)('a' + cluster->count), 0}, &host_module, false);
    }
    set_grace(cluster, GRACE_MS);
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

/* ---- the automatic grace period ---- */

enum { STALL_MS = 4000, REJOIN_MS = 12000 };

/* Returns the time until a member is removed. */
static hm_ms await_removal(struct cluster *cluster)
{
    hm_ms began = cluster->now;
    while (members(cluster, DNS) == cluster->count) {
        assert_true(cluster->now < began + GRACE_MS);
        step(cluster);
    }
    return cluster->now - began;
}

/* Pauses a node until it is removed, lets it rejoin, and returns the time until the removal. */
static hm_ms pause_until_removal(struct cluster *cluster, size_t number)
{
    set_paused(cluster, number, true);
    hm_ms detection_ms = await_removal(cluster);
    set_paused(cluster, number, false);
    run_for(cluster, REJOIN_MS);
    assert_int_equal(members(cluster, DNS), cluster->count);
    return detection_ms;
}

static void start_with_one_pause(struct cluster *cluster)
{
    start_seven(cluster);
    run_for(cluster, 31000 + 200 * cluster->seed);
    assert_in_range(pause_until_removal(cluster, FIRST_HOST), 1, STALL_MS);
}

static void stall_without_removal(struct cluster *cluster)
{
    set_paused(cluster, FIRST_HOST, true);
    run_without_removal(cluster, STALL_MS);
    set_paused(cluster, FIRST_HOST, false);
    run_without_removal(cluster, 2000);
}

TEST(test_only_a_node_that_has_paused_gets_grace)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct cluster cluster = {.seed = seed};
        start_with_one_pause(&cluster);
        for (int stall = 0; stall < 5; stall++) {
            stall_without_removal(&cluster);
        }
        run_without_removal(&cluster, REJOIN_MS);
        assert_in_range(pause_until_removal(&cluster, FIRST_HOST + 1), 1, STALL_MS);
        assert_in_range(pause_until_removal(&cluster, FIRST_HOST), STALL_MS,
                        STALL_MS + DETECTION_MS);
        finish(&cluster);
    }
}

TEST(test_automatic_grace_survives_a_leader_change_and_a_snapshot)
{
    struct cluster cluster = {0};
    start_with_one_pause(&cluster);
    size_t former_leader = leader_of(&cluster);
    (void)pause_until_removal(&cluster, former_leader);
    assert_int_not_equal(leader_of(&cluster), former_leader);
    stall_without_removal(&cluster);

    struct hm_node *leader = cluster.nodes[leader_of(&cluster)];
    hm_pause_history_fini(&leader->member_removal->pauses);
    hm_member_removal_on_state_replaced(leader);
    stall_without_removal(&cluster);
    finish(&cluster);
}

TEST(test_automatic_grace_expires)
{
    struct cluster cluster = {0};
    start_with_one_pause(&cluster);
    run_for(&cluster, HM_PAUSE_MEMORY_MS - 2 * REJOIN_MS);
    stall_without_removal(&cluster);
    run_for(&cluster, 2 * REJOIN_MS);
    assert_in_range(pause_until_removal(&cluster, FIRST_HOST), 1, STALL_MS);
    stall_without_removal(&cluster);
    finish(&cluster);
}

TEST(test_an_explicit_zero_disables_automatic_grace)
{
    struct cluster cluster = {0};
    start_with_one_pause(&cluster);
    set_grace(&cluster, 0);
    assert_in_range(pause_until_removal(&cluster, FIRST_HOST), 1, STALL_MS);
    finish(&cluster);
}

TEST(test_a_crash_neither_gets_nor_causes_automatic_grace)
{
    struct cluster cluster = {0};
    start_with_one_pause(&cluster);
    cluster.dead[FIRST_HOST] = true;
    assert_in_range(await_removal(&cluster), 1, 2000);
    hm_node_free(cluster.nodes[FIRST_HOST]);
    boot(&cluster, FIRST_HOST);
    run_for(&cluster, REJOIN_MS);
    assert_in_range(pause_until_removal(&cluster, FIRST_HOST), 1, STALL_MS);
    finish(&cluster);
}

TEST(test_returns_are_classified_as_pauses_by_boot_and_absence)
{
    const uint64_t removal_s = 1800000000;
    const struct {
        uint64_t recorded_boot, boot, absence_s;
        bool is_pause;
    } rows[] = {
        {removal_s - 900, removal_s - 900, 3, true},
        {removal_s - 900, removal_s - 60, 3, true}, /* an earlier restart was not recorded */
        {removal_s - 900, removal_s + 2, 3, false},
        {removal_s - 900, removal_s - 900, 301, false},
        {7, 7, 3, true}, /* the machine's clock is not set */
        {7, 8, 3, false},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        HM_LOCAL(hm_pause_history, history);
        uint64_t absence_ms;
        uint64_t join_ms = (removal_s + row->absence_s) * 1000;
        struct hm_member member = {.id = {{1}}, .boot = row->recorded_boot};
        (void)hm_pause_history_record(&history, &HM_MSG(member_failed, .member = member),
                                      removal_s * 1000, &absence_ms);
        member.boot = row->boot;
        (void)hm_pause_history_record(&history, &HM_MSG(member_joined, .member = member), join_ms,
                                      &absence_ms);
        assert_int_equal(hm_pause_history_has_paused(&history, &member.id, join_ms), row->is_pause);
    }
}
