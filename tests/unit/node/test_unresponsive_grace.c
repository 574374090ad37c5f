/* Tests the grace period of unresponsive members, and their marks, on clusters of complete nodes.
 */
#include "core/node/control/member_removal_internal.h"
#include "core/node/runtime/io_queue.h"
#include "core/wire/feature.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

#include <stdlib.h>
#include <string.h>

enum { DNS = 3, FIRST_HOST = 5, SEEDS = 4, GRACE_MS = 20000, DETECTION_MS = 6000 };

static void set_grace(struct cluster *cluster, hm_ms grace_ms)
{
    for (size_t i = 0; i < DNS; i++) {
        cluster->nodes[i]->member_removal->decision.config.grace_ms = grace_ms;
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

/* ---- marks ---- */

static bool is_marked(const struct cluster *cluster, size_t at, size_t number)
{
    return hm_catalog_is_marked(hm_node_catalog(cluster->nodes[at]), &cluster->nodes[number]->id);
}

/* Returns the time until the last DNS server has marked a member, or has removed it. */
static hm_ms await_avoidance(struct cluster *cluster, size_t number)
{
    hm_ms began = cluster->now;
    while (members(cluster, DNS + 1) == cluster->count && !is_marked(cluster, DNS + 1, number)) {
        assert_true(cluster->now < began + DETECTION_MS);
        step(cluster);
    }
    return cluster->now - began;
}

TEST(test_a_mark_comes_as_early_as_a_removal_without_grace)
{
    hm_ms took[2];
    for (size_t i = 0; i < 2; i++) {
        struct cluster cluster = {0};
        start_cluster(&cluster, 7);
        set_grace(&cluster, i * HM_UNRESPONSIVE_GRACE_MS);
        set_paused(&cluster, FIRST_HOST, true);
        took[i] = await_avoidance(&cluster, FIRST_HOST);
        assert_int_equal(members(&cluster, DNS + 1), 6 + i);
        finish(&cluster);
    }
    assert_in_range(took[1], 1, took[0]);
}

TEST(test_a_stall_commits_nothing_and_its_mark_ends_everywhere)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct cluster cluster = {.seed = seed};
        start_cluster(&cluster, 7);
        set_grace(&cluster, HM_UNRESPONSIVE_GRACE_MS);
        uint64_t index = hm_node_view(cluster.nodes[0])->index;
        set_paused(&cluster, FIRST_HOST, true);
        (void)await_avoidance(&cluster, FIRST_HOST);
        run_without_removal(&cluster, 6000); /* longer than one mark lasts */
        for (size_t at = 0; at < FIRST_HOST; at++) {
            assert_true(is_marked(&cluster, at, FIRST_HOST));
            assert_false(is_marked(&cluster, at, FIRST_HOST + 1));
        }
        set_paused(&cluster, FIRST_HOST, false);
        run_without_removal(&cluster, 2000);
        for (size_t at = 0; at < FIRST_HOST; at++) {
            assert_false(is_marked(&cluster, at, FIRST_HOST));
        }
        assert_int_equal(hm_node_view(cluster.nodes[0])->index, index);
        finish(&cluster);
    }
}

/* Returns the sum of the counts in the log lines with this message, and checks their names. */
static size_t count_logged_members(struct hm_buf *log, const char *message)
{
    size_t sum = 0;
    for (const char *at = hm_buf_text(log); (at = strstr(at, message)); at++) {
        size_t count = strtoul(strstr(at, "count=") + strlen("count="), NULL, 10);
        size_t commas = HM_SUM(at, strcspn(at, "\n"), character, *character == ',');
        assert_int_equal(commas + 1, hm_min(count, (size_t)8));
        sum += count;
    }
    return sum;
}

TEST(test_the_leader_logs_the_begin_and_the_end_of_each_mark_once)
{
    HM_LOCAL(hm_buf, log);
    struct cluster cluster = {0};
    start_cluster(&cluster, NODES_MAX);
    cluster.log = &log;
    for (size_t i = FIRST_HOST; i < NODES_MAX; i++) {
        set_paused(&cluster, i, true);
    }
    run_without_removal(&cluster, 2 * DETECTION_MS);
    assert_int_equal(count_logged_members(&log, "marked as unresponsive"), NODES_MAX - FIRST_HOST);
    assert_int_equal(count_logged_members(&log, "unresponsive mark ended"), 0);
    for (size_t i = FIRST_HOST; i < NODES_MAX; i++) {
        set_paused(&cluster, i, false);
    }
    run_without_removal(&cluster, DETECTION_MS);
    assert_int_equal(count_logged_members(&log, "unresponsive mark ended"), NODES_MAX - FIRST_HOST);
    finish(&cluster);
}

static void send_mark(struct cluster *cluster, size_t from, size_t number)
{
    struct hm_node_ref member = {cluster->nodes[number]->id};
    hm_io_queue_send(cluster->nodes[from], &(struct hm_peer){cluster->nodes[DNS]->id, addr_of(DNS)},
                     &HM_MSG(unresponsive, .members = &member, .members_count = 1, .marked = true));
    drain(cluster, from);
    run_for(cluster, 100);
}

TEST(test_only_control_nodes_mark_and_a_mark_expires)
{
    struct cluster cluster = {0};
    start_cluster(&cluster, 7);
    send_mark(&cluster, FIRST_HOST + 1, FIRST_HOST);
    send_mark(&cluster, DNS + 1, FIRST_HOST);
    assert_false(is_marked(&cluster, DNS, FIRST_HOST));
    send_mark(&cluster, leader_of(&cluster), DNS);
    assert_false(is_marked(&cluster, DNS, DNS));
    send_mark(&cluster, leader_of(&cluster), DNS + 1); /* a member that announces nothing */
    assert_true(is_marked(&cluster, DNS, DNS + 1));
    send_mark(&cluster, leader_of(&cluster), FIRST_HOST);
    assert_true(is_marked(&cluster, DNS, FIRST_HOST));
    run_for(&cluster, 5000);
    assert_false(is_marked(&cluster, DNS, FIRST_HOST));
    finish(&cluster);
}
