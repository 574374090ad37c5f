/* Tests how a node notices a disk that hangs, and a log that may be outdated. */
#include "core/node/runtime/node_struct.h"
#include "core/private_api/log_state_calls.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

#include <string.h>

constexpr size_t HOST = 5;

static bool reports_hung_disk(struct cluster *cluster)
{
    char text[512];
    enum hm_status status = hm_node_health_summary(cluster->nodes[HOST], text, sizeof text);
    assert_int_equal(status == HM_IO, strstr(text, "has not completed a write") != nullptr);
    return status == HM_IO;
}

/* Makes the host start a write that lasts until complete_write(). */
static void begin_write(struct cluster *cluster)
{
    cluster->hung[HOST] = true;
    hm_node_tick(cluster->nodes[HOST], cluster->now);
    hm_module_save_file(cluster->nodes[HOST]->modules, "file", hm_bytes_of_text("content"));
    drain(cluster, HOST);
    assert_int_not_equal(cluster->hung_batch[HOST], 0);
}

static void complete_write(struct cluster *cluster)
{
    uint64_t batch = cluster->hung_batch[HOST];
    cluster->hung[HOST] = false;
    cluster->hung_batch[HOST] = 0;
    hm_node_disk_done(cluster->nodes[HOST], cluster->now, batch, HM_OK);
    drain(cluster, HOST);
}

TEST(test_a_write_that_hangs_for_30_seconds_is_reported)
{
    struct cluster cluster = {};
    start_seven(&cluster);
    begin_write(&cluster);
    run_for(&cluster, 29'000);
    assert_false(reports_hung_disk(&cluster));
    run_for(&cluster, 2000);
    assert_true(reports_hung_disk(&cluster));
    assert_int_equal(instances(&cluster, 3, "web"), 2);
    complete_write(&cluster);
    assert_false(reports_hung_disk(&cluster));
    finish(&cluster);
}

TEST(test_a_slow_disk_does_not_hang)
{
    struct cluster cluster = {};
    start_seven(&cluster);
    for (int i = 0; i < 3; i++) {
        begin_write(&cluster);
        run_for(&cluster, 25'000);
        assert_false(reports_hung_disk(&cluster));
        complete_write(&cluster);
    }
    finish(&cluster);
}

TEST(test_the_disk_of_a_paused_machine_does_not_hang)
{
    struct cluster cluster = {};
    start_seven(&cluster);
    begin_write(&cluster);
    cluster.now += 600'000;
    run_for(&cluster, 10'000);
    assert_false(reports_hung_disk(&cluster));
    run_for(&cluster, 20'000);
    assert_true(reports_hung_disk(&cluster));
    finish(&cluster);
}

static struct hm_module_log_state state_of(const struct cluster *cluster, size_t number)
{
    return hm_module_log_state(cluster->nodes[number]->modules);
}

/* Asserts after each step that no running control node has an outdated log. */
static void run_with_current_logs(struct cluster *cluster, size_t count, hm_ms duration)
{
    for (hm_ms end = cluster->now + duration; cluster->now < end;) {
        step(cluster);
        for (size_t i = 0; i < count; i++) {
            assert_true(cluster->dead[i] || !state_of(cluster, i).is_outdated);
        }
    }
}

TEST(test_a_leader_change_outdates_no_log)
{
    struct cluster cluster = {};
    start_seven(&cluster);
    assert_true(state_of(&cluster, 0).exists);
    assert_false(state_of(&cluster, 3).exists || state_of(&cluster, 3).is_outdated);
    run_with_current_logs(&cluster, 3, 15'000);
    cluster.dead[leader_of(&cluster)] = true;
    run_with_current_logs(&cluster, 3, 15'000);
    finish(&cluster);
}

TEST(test_the_log_of_an_idle_sole_voter_is_current)
{
    struct cluster cluster = {};
    start(&cluster, "c1", &control_module, true);
    assert_true(state_of(&cluster, 0).is_outdated);
    run_for(&cluster, 5000);
    run_with_current_logs(&cluster, 1, 60'000);
    finish(&cluster);
}

static void partition(struct cluster *cluster, size_t number, bool is_partitioned)
{
    for (size_t i = 0; i < cluster->count; i++) {
        cluster->broken_links[number][i] = cluster->broken_links[i][number] = is_partitioned;
    }
}

TEST(test_the_log_of_a_partitioned_node_is_outdated_until_it_catches_up)
{
    for (size_t after_leader = 0; after_leader < 2; after_leader++) {
        struct cluster cluster = {};
        start_seven(&cluster);
        size_t number = (leader_of(&cluster) + after_leader) % 3;
        partition(&cluster, number, true);
        run_with_current_logs(&cluster, 3, 9000);
        run_for(&cluster, 2000);
        assert_true(state_of(&cluster, number).is_outdated);
        assert_false(state_of(&cluster, number).has_failed_disk);
        partition(&cluster, number, false);
        run_for(&cluster, 20'000);
        assert_false(state_of(&cluster, number).is_outdated);
        finish(&cluster);
    }
}
