/* Tests the timestamp at which a replica continues after a restart, a reboot or a power failure. */
#include "modules/roles/store/clock_file.h"
#include "modules/roles/store/replica_clock.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static constexpr uint64_t START_MS = 1'800'000'000'000;
static constexpr uint64_t HOUR_MS = 3'600'000;
/* The last flush is at 60 s. */
static constexpr uint64_t STOP_MS = START_MS + 88'000;
static constexpr uint64_t MARGIN_END_MS = START_MS + 60'000 + 35'000;

static uint64_t boot_id;

uint64_t __wrap_hm_boot_id(void);
uint64_t __wrap_hm_boot_id(void)
{
    return boot_id;
}

struct machine {
    char directory[32];
    char path[48];
    struct hm_store_replica replica;
};

static void start_replica(struct machine *machine, uint64_t now_ms)
{
    struct hm_dataset_replica listed[] = {{.number = 0}, {.number = 1}};
    assert_int_equal(hm_store_replica_open(&machine->replica, machine->path, 1, 0, 0, now_ms),
                     HM_OK);
    hm_store_replica_set_list(&machine->replica, 1,
                              &(struct hm_dataset){.replicas = listed, .replicas_count = 2},
                              now_ms);
    assert_int_equal(hm_store_replica_commit(&machine->replica, now_ms), HM_OK);
}

/* Answers a pull of the idle peer, which commits nothing. */
static void answer_peer(struct machine *machine, uint64_t now_ms)
{
    HM_LOCAL(hm_buf, answer);
    struct hm_store_known peer = {.writer = HM_STORE_TIME(START_MS) + 1,
                                  .known = HM_STORE_TIME(now_ms) + 1};
    struct hm_store_pull pull = {
        .dataset = 1,
        .list = 1,
        .has = {.writer = peer.writer, .writers = &peer, .writers_count = 1}};
    assert_int_equal(hm_store_replica_answer(&machine->replica, now_ms, &pull, &answer), HM_OK);
    hm_store_replica_save_clock(&machine->replica);
}

/* Runs a replica from START_MS to STOP_MS. */
static void set_up(struct machine *machine)
{
    *machine = (struct machine){.directory = "/tmp/hm-test-XXXXXX"};
    boot_id = 1;
    snprintf(machine->path, sizeof machine->path, "%s/a.db", mkdtemp(machine->directory));
    start_replica(machine, START_MS);
    for (uint64_t now_ms = START_MS; now_ms <= STOP_MS; now_ms += 1000) {
        answer_peer(machine, now_ms);
    }
}

/* Returns the time at which the new writer begins, in Unix milliseconds. */
static uint64_t restart_replica(struct machine *machine, uint64_t now_ms)
{
    hm_store_replica_close(&machine->replica);
    start_replica(machine, now_ms);
    return HM_STORE_MS(machine->replica.vector.writer);
}

static void tear_down(struct machine *machine)
{
    HM_LOCAL(hm_buf, clock_path);
    hm_store_replica_close(&machine->replica);
    hm_buf_printf(&clock_path, "%s" HM_STORE_CLOCK_SUFFIX, machine->path);
    unlink(hm_buf_text(&clock_path));
    unlink(machine->path);
    rmdir(machine->directory);
}

TEST(test_a_replica_continues_after_its_peers_after_a_power_failure)
{
    struct machine machine;
    set_up(&machine);
    hm_store_save_clock(machine.path, HM_STORE_TIME(START_MS + 60'000)); /* the flushed value */
    boot_id++;
    assert_in_range(restart_replica(&machine, START_MS), MARGIN_END_MS, MARGIN_END_MS + 2);
    assert_in_range(restart_replica(&machine, START_MS), MARGIN_END_MS, MARGIN_END_MS + 4);
    tear_down(&machine);
}

TEST(test_a_crash_of_the_node_adds_no_margin)
{
    struct machine machine;
    set_up(&machine);
    assert_in_range(restart_replica(&machine, STOP_MS), STOP_MS, STOP_MS + 2);
    tear_down(&machine);
}

TEST(test_an_orderly_reboot_adds_no_margin_but_a_later_power_failure_does)
{
    struct machine machine;
    set_up(&machine);
    hm_store_replica_save_clean_stop(&machine.replica);
    boot_id++;
    assert_in_range(restart_replica(&machine, STOP_MS), STOP_MS, STOP_MS + 2);
    boot_id++;
    assert_in_range(restart_replica(&machine, STOP_MS), MARGIN_END_MS, MARGIN_END_MS + 2);
    tear_down(&machine);
}

TEST(test_the_peers_confirm_a_timestamp_that_is_far_ahead_of_a_slow_clock)
{
    struct machine machine;
    set_up(&machine);
    answer_peer(&machine, START_MS + HOUR_MS);
    assert_in_range(restart_replica(&machine, STOP_MS), START_MS + HOUR_MS, START_MS + HOUR_MS + 2);
    tear_down(&machine);
}

TEST(test_the_timestamp_of_a_fast_clock_is_replaced_by_the_timestamp_of_the_peers)
{
    struct machine machine;
    set_up(&machine);
    hm_store_save_clock(machine.path, HM_STORE_TIME(START_MS + HOUR_MS));
    assert_in_range(restart_replica(&machine, STOP_MS), MARGIN_END_MS, MARGIN_END_MS + 2);
    tear_down(&machine);
}

TEST(test_timestamps_that_a_resync_has_discarded_do_not_return)
{
    struct machine machine;
    set_up(&machine);
    answer_peer(&machine, START_MS + HOUR_MS);
    machine.replica.last = HM_STORE_TIME(STOP_MS); /* as at the start of a resync */
    answer_peer(&machine, STOP_MS);
    boot_id++;
    assert_in_range(restart_replica(&machine, STOP_MS), STOP_MS + 35'000, STOP_MS + 35'002);
    tear_down(&machine);
}

TEST(test_the_clock_file_of_release_2_1_is_used)
{
    struct machine machine;
    HM_LOCAL(hm_buf, clock_path);
    set_up(&machine);
    hm_buf_printf(&clock_path, "%s" HM_STORE_CLOCK_SUFFIX, machine.path);
    assert_int_equal(truncate(hm_buf_text(&clock_path), 16), 0);
    boot_id++;
    assert_in_range(restart_replica(&machine, START_MS + 1000), STOP_MS, STOP_MS + 2);
    tear_down(&machine);
}
