/* Tests journal snapshots, segment preallocation and the removal of obsolete segments. */
#include "tests/unit/log/journal/journal_model.h"

static void write_snapshot_at(struct hm_journal *journal, uint64_t index, uint64_t number)
{
    static uint8_t state[20000];
    hm_journal_write(
        journal,
        &(struct hm_message){
            .kind = HM_MSG_log_snapshot,
            .log_snapshot = {.last_index = index, .last_term = 1, .state = {state, sizeof state}}},
        number);
}

/* The segments are so large that no other maintenance runs. */
static const struct hm_journal_config with_sides = {
    .segment_bytes = 1 << 20, .owner = {{1, 2, 3}}, .has_side_output = true};

/* A large snapshot takes long; entries do not wait for it, and a crash at any time loses none. */
TEST(test_a_snapshot_is_written_in_the_background)
{
    struct disk disk = {.room = UINT64_MAX};
    struct hm_journal *journal = hm_journal_new(&with_sides);
    struct hm_journal_batch side, batch;
    for (uint64_t i = 1; i <= 3; i++) {
        model_write_entry(journal, i);
    }
    assert_int_equal(disk_run(journal, &disk), 3);
    assert_false(hm_journal_side_output(journal, &side));
    write_snapshot_at(journal, 2, 4);
    assert_false(hm_journal_output(journal, &batch));
    assert_true(hm_journal_side_output(journal, &side));
    assert_int_equal(side.count, 1);
    assert_int_equal(side.ops[0].kind, HM_DISK_REPLACE);
    model_write_entry(journal, 4);
    assert_true(disk_run(journal, &disk) >= 4);
    model_expect(&disk, 0, 4);
    assert_false(hm_journal_side_output(journal, &batch));
    assert_true(hm_journal_side_done(journal, HM_NO_SPACE)); /* it is tried again */
    assert_false(hm_journal_failed(journal));
    assert_true(hm_journal_side_output(journal, &side));
    assert_int_equal(disk_do(&disk, &side.ops[0]), HM_OK);
    model_expect(&disk, 2, 4);
    model_write_entry(journal, 5);
    disk_run(journal, &disk);
    model_expect(&disk, 2, 5);
    assert_false(hm_journal_side_done(journal, HM_OK));
    disk_run(journal, &disk);
    model_expect(&disk, 2, 5);
    disk_remove(&disk, "snapshot-00000000");
    static struct outcome outcome;
    model_recover(&disk, &outcome);
    assert_int_equal(outcome.status, HM_DAMAGED); /* a record refers to it */
    hm_journal_free(journal);
    disk_fini(&disk);
}

/* Installing the leader's snapshot, or deleting the log, waits for a pending write to the same
 * file. */
TEST(test_replacing_a_snapshot_waits_for_its_pending_write)
{
    struct hm_message other = {.kind = HM_MSG_log_snapshot,
                               .log_snapshot = {.last_index = 9, .last_term = 7}};
    struct hm_message forget = {.kind = HM_MSG_log_forget};
    for (int round = 0; round < 2; round++) {
        struct disk disk = {.room = UINT64_MAX};
        struct hm_journal *journal = hm_journal_new(&with_sides);
        struct hm_journal_batch side, batch;
        model_write_entry(journal, 1);
        model_write_entry(journal, 2);
        disk_run(journal, &disk);
        write_snapshot_at(journal, 1, 3);
        assert_true(hm_journal_side_output(journal, &side));
        write_snapshot_at(journal, 2, 4);
        hm_journal_write(journal, round ? &forget : &other, 5);
        assert_false(hm_journal_output(journal, &batch));
        assert_int_equal(disk_do(&disk, &side.ops[0]), HM_OK);
        assert_false(hm_journal_side_done(journal, HM_OK));
        assert_false(hm_journal_side_output(journal, &side)); /* the second is now obsolete */
        assert_int_equal(disk_run(journal, &disk), 5);
        if (round) {
            assert_null(disk_find(&disk, "snapshot-00000000"));
        } else {
            model_expect(&disk, 9, 9);
        }
        hm_journal_free(journal);
        disk_fini(&disk);
    }
}

/* After a failure, an engine rewrites everything that it does not know to be durable, including
 * a snapshot whose first copy is still pending. Everything must still become durable. */
TEST(test_a_snapshot_written_again_is_reported_durable)
{
    struct disk disk = {.room = UINT64_MAX};
    struct hm_journal *journal = hm_journal_new(&with_sides);
    struct hm_journal_batch side;
    write_snapshot_at(journal, 9, 1);
    write_snapshot_at(journal, 9, 2);
    assert_true(hm_journal_side_output(journal, &side));
    assert_int_equal(disk_do(&disk, &side.ops[0]), HM_OK);
    assert_false(hm_journal_side_done(journal, HM_OK));
    assert_int_equal(disk_run(journal, &disk), 2);
    model_expect(&disk, 9, 9);
    hm_journal_free(journal);
    disk_fini(&disk);
}

static const struct hm_journal_config small_with_sides = {
    .segment_bytes = 4096, .owner = {{1, 2, 3}}, .has_side_output = true};

/* The next segment is created while records are written to the current segment. A record that
 * needs the new segment waits for it. */
TEST(test_a_segment_is_created_in_the_background)
{
    struct disk disk = {.room = UINT64_MAX};
    struct hm_journal *journal = hm_journal_new(&small_with_sides);
    struct hm_journal_batch side, batch;
    model_write_entry(journal, 1);
    disk_run(journal, &disk);
    assert_false(hm_journal_side_output(journal, &side));
    model_write_entry(journal, 2);
    disk_run(journal, &disk);
    assert_true(hm_journal_side_output(journal, &side));
    assert_int_equal(side.ops[side.count - 1].kind, HM_DISK_ALLOCATE);
    model_write_entry(journal, 3);
    assert_int_equal(disk_run(journal, &disk), 3);
    model_write_entry(journal, 4);
    assert_false(hm_journal_output(journal, &batch));
    for (size_t i = 0; i < side.count; i++) {
        assert_int_equal(disk_do(&disk, &side.ops[i]), HM_OK);
    }
    assert_false(hm_journal_side_done(journal, HM_OK));
    assert_true(hm_journal_output(journal, &batch));
    assert_int_equal(batch.ops[0].kind, HM_DISK_WRITE);
    assert_false(hm_journal_side_output(journal, &side));
    for (size_t i = 0; i < batch.count; i++) {
        assert_int_equal(disk_do(&disk, &batch.ops[i]), HM_OK);
    }
    assert_int_equal(hm_journal_done(journal, HM_OK), 4);
    model_expect(&disk, 0, 4);

    /* A failed preallocation is not an error. The segment is created when a record needs it. */
    model_write_entry(journal, 5);
    disk_run(journal, &disk);
    assert_true(hm_journal_side_output(journal, &side));
    assert_false(hm_journal_side_done(journal, HM_NO_SPACE));
    assert_false(hm_journal_side_output(journal, &side));
    model_write_entry(journal, 6);
    model_write_entry(journal, 7);
    assert_int_equal(disk_run(journal, &disk), 7);
    model_expect(&disk, 0, 7);
    hm_journal_free(journal);
    disk_fini(&disk);
}

static void do_side(struct hm_journal *journal, struct disk *disk,
                    const struct hm_journal_batch *side)
{
    for (size_t i = 0; i < side->count; i++) {
        assert_int_equal(disk_do(disk, &side->ops[i]), HM_OK);
    }
    assert_false(hm_journal_side_done(journal, HM_OK));
}

/* Obsolete segments are recycled or removed while records are written. They become obsolete only
 * once the first record of a new segment is durable, because that record repeats their state,
 * including votes. */
TEST(test_segments_are_removed_in_the_background)
{
    struct hm_message snapshot = {.kind = HM_MSG_log_snapshot,
                                  .log_snapshot = {.last_index = 50, .last_term = 7}};
    struct disk disk = {.room = UINT64_MAX};
    struct hm_journal *journal = hm_journal_new(&small_with_sides);
    struct hm_journal_batch side, batch;
    model_write_entries(journal, &disk, 1, 9);
    hm_journal_write(journal, &snapshot, 10);
    for (uint64_t i = 51; i <= 57; i++) {
        model_write_entry(journal, i);
    }
    assert_true(hm_journal_output(journal, &batch));
    for (size_t i = 0; i < batch.count; i++) {
        assert_int_equal(disk_do(&disk, &batch.ops[i]), HM_OK);
    }
    assert_false(hm_journal_side_output(journal, &side)); /* the snapshot is not durable */
    hm_journal_done(journal, HM_OK);
    assert_true(hm_journal_side_output(journal, &side));
    assert_int_equal(side.ops[0].kind, HM_DISK_RENAME);
    assert_string_equal(side.ops[0].file, "journal-0000000000000001");
    assert_false(hm_journal_output(journal, &batch)); /* entry 51 waits for the segment */
    do_side(journal, &disk, &side);
    assert_null(disk_find(&disk, "journal-0000000000000001"));
    assert_true(hm_journal_output(journal, &batch));
    assert_int_equal(batch.ops[0].kind, HM_DISK_WRITE);
    hm_journal_review(journal);
    hm_journal_review(journal);
    assert_true(hm_journal_side_output(journal, &side));
    assert_int_equal(side.ops[0].kind, HM_DISK_REMOVE);
    assert_string_equal(side.ops[0].file, "journal-0000000000000002");
    assert_int_equal(side.count, 1);
    for (size_t i = 0; i < batch.count; i++) {
        assert_int_equal(disk_do(&disk, &batch.ops[i]), HM_OK);
    }
    hm_journal_done(journal, HM_OK);
    disk_run(journal, &disk);                          /* the remaining work continues meanwhile */
    assert_true(hm_journal_side_done(journal, HM_IO)); /* it is tried again */
    while (hm_journal_side_output(journal, &side)) {
        do_side(journal, &disk, &side);
    }
    assert_null(disk_find(&disk, "journal-0000000000000002"));
    model_expect(&disk, 50, 57);
    hm_journal_free(journal);
    disk_fini(&disk);
}

static void write_to_second(struct hm_journal *journal, struct disk *disk, uint64_t index,
                            uint64_t number)
{
    struct hm_entry entry = {.term = 1};
    hm_journal_write(
        journal,
        &(struct hm_message){
            .kind = HM_MSG_log_append,
            .log_append = {.log = 1, .first_index = index, .entries = &entry, .entries_count = 1}},
        number);
    disk_run(journal, disk);
}

/* The first crash occurs between writing a snapshot file and the record that refers to it. The
 * second crash occurs before that record is rewritten. The snapshot's last entry proves that
 * later entries are contiguous, so its segment must remain until the record exists. */
TEST(test_a_snapshot_without_a_record_covers_nothing)
{
    static struct outcome outcome;
    struct disk disk = {.room = UINT64_MAX};
    struct hm_journal *journal = hm_journal_new(&small_with_sides);
    struct hm_journal_batch side;
    for (uint64_t i = 1; i <= 10; i++) {
        write_to_second(journal, &disk, i, 0);
    }
    model_write_entries(journal, &disk, 1, 7);
    write_to_second(journal, &disk, 11, 11);
    write_to_second(journal, &disk, 12, 12);
    write_snapshot_at(journal, 7, 200);
    disk_run(journal, &disk);
    while (hm_journal_side_output(journal, &side)) {
        do_side(journal, &disk, &side);
        disk_run(journal, &disk);
    }
    hm_journal_write(
        journal,
        &(struct hm_message){.kind = HM_MSG_log_snapshot,
                             .log_snapshot = {.log = 1, .last_index = 10, .last_term = 1}},
        201);
    assert_true(hm_journal_side_output(journal, &side));
    assert_int_equal(side.ops[0].kind, HM_DISK_REPLACE);
    assert_int_equal(disk_do(&disk, &side.ops[0]), HM_OK);
    hm_journal_free(journal);

    journal = hm_journal_new(&small_with_sides);
    model_recover_into(journal, &disk, &outcome);
    assert_int_equal(outcome.model.last[1], 12);
    if (hm_journal_side_output(journal, &side)) {
        do_side(journal, &disk, &side);
    }
    hm_journal_free(journal);

    model_recover(&disk, &outcome);
    assert_int_equal(outcome.status, HM_OK);
    assert_int_equal(outcome.model.snapshot[1], 10);
    assert_int_equal(outcome.model.last[1], 12);
    disk_fini(&disk);
}
