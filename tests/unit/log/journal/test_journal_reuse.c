/* Tests the reuse of journal segments. Old content must never be mistaken for new records, even
 * if it was crafted to look like them. The journal must also work without reuse. */
#include "core/base/hash.h"
#include "core/log/journal/journal_format.h"
#include "tests/unit/log/journal/journal_model.h"

/* Writes entries `from` to `to`, with a full snapshot after every tenth entry. */
static void write_on(struct hm_journal *journal, struct disk *disk, uint64_t from, uint64_t to)
{
    for (uint64_t i = from; i <= to; i++) {
        model_write_entry(journal, i);
        disk_run(journal, disk);
        if (i % 10 == 0) {
            model_write_snapshot(journal, i, 1, i);
            disk_run(journal, disk);
        }
    }
}

static struct hm_disk_file *segment_of(struct disk *disk, uint64_t number)
{
    char name[HM_DISK_FILE_BYTES_MAX];
    journal_segment_name(name, number);
    return disk_find(disk, name);
}

/* Returns the number of the newest segment, and stores the number of the oldest in `*first`. */
static uint64_t last_number(struct disk *disk, uint64_t *first)
{
    uint64_t number = 1;
    while (!segment_of(disk, number)) {
        number++;
    }
    *first = number;
    while (segment_of(disk, number + 1)) {
        number++;
    }
    return number;
}

/* Restarts the journal, and checks that all entries up to `last` are recovered without warnings. */
static struct hm_journal *restart(struct hm_journal *journal, struct disk *disk, uint64_t last,
                                  struct outcome *outcome)
{
    hm_journal_free(journal);
    journal = hm_journal_new(&model_small);
    model_recover_into(journal, disk, outcome);
    assert_string_equal(outcome->error, "");
    assert_string_equal(outcome->report, "");
    assert_int_equal(outcome->model.last[0], last);
    return journal;
}

/* A restart at any moment loses nothing and causes no warnings. */
TEST(test_a_steady_load_allocates_nothing)
{
    static struct outcome outcome;
    struct disk disk = {.room = UINT64_MAX};
    struct hm_journal *journal = hm_journal_new(&model_small);
    write_on(journal, &disk, 1, 60);
    size_t allocations = disk.allocations;
    for (uint64_t i = 61; i <= 400; i++) {
        write_on(journal, &disk, i, i);
        journal = restart(journal, &disk, i, &outcome);
    }
    assert_int_equal(disk.allocations, allocations);
    assert_true(disk.renames > 80);
    hm_journal_free(journal);
    disk_fini(&disk);
}

/* Simulates a crash after a segment was renamed for reuse, but before it received a record. */
static void make_renamed(struct disk *disk, uint64_t *last)
{
    uint64_t first;
    struct hm_journal *journal = hm_journal_new(&model_small);
    *disk = (struct disk){.room = UINT64_MAX};
    write_on(journal, disk, 1, 60);
    hm_journal_free(journal);
    *last = last_number(disk, &first);
    assert_int_not_equal(segment_of(disk, *last)->content.data[32], *last);
}

static void expect_damage(struct disk *disk, const char *words)
{
    static struct outcome outcome;
    model_recover(disk, &outcome);
    assert_int_equal(outcome.status, HM_DAMAGED);
    assert_non_null(strstr(outcome.error, words));
}

TEST(test_only_the_last_segment_may_have_a_stale_header)
{
    static struct outcome outcome;
    struct disk disk;
    uint64_t last;
    uint64_t first;
    make_renamed(&disk, &last);
    struct hm_disk_file *file = segment_of(&disk, last);
    model_recover(&disk, &outcome);
    assert_string_equal(outcome.error, "");
    assert_string_equal(outcome.report, "");
    assert_int_equal(outcome.model.last[0], 60);

    /* Tests a header that belongs to another node, and a header with a future segment number. */
    uint8_t header[JOURNAL_HEADER_BYTES];
    memcpy(header, file->content.data, sizeof header);
    for (int round = 0; round < 2; round++) {
        disk_bytes(file)[round ? 33 : 16] = 99;
        uint32_t crc = hm_crc32c(0, (struct hm_bytes){file->content.data, sizeof header - 4});
        for (size_t i = 0; i < 4; i++) {
            disk_bytes(file)[sizeof header - 4 + i] = (uint8_t)(crc >> (8 * i));
        }
        expect_damage(&disk, "was renamed");
        memcpy(disk_bytes(file), header, sizeof header);
    }

    /* The segment's first sector is lost, but records follow that sector. */
    struct hm_journal *journal = hm_journal_new(&model_small);
    model_recover_into(journal, &disk, &outcome);
    for (uint64_t i = 61; i <= 68; i++) {
        write_on(journal, &disk, i, i);
    }
    hm_journal_free(journal);
    uint8_t written = file->content.data[32];
    assert_int_equal(written, last);
    memcpy(disk_bytes(file), header, sizeof header);
    expect_damage(&disk, "byte 3"); /* not the last any more */
    for (uint64_t number = last_number(&disk, &first); number > last; number--) {
        disk_remove(&disk, segment_of(&disk, number)->name);
    }
    expect_damage(&disk, "the header is older");
    disk_fini(&disk);
}

/* Forges a record that is the first entry of log 1, for a future segment and sequence number. */
static size_t forge(uint8_t *into, uint64_t number, uint64_t sequence)
{
    struct hm_buf body = {0};
    uint8_t record[256] = {0};
    struct hm_entry entry = {.term = 9};
    hm_message_encode(
        &body,
        &(struct hm_message){
            .kind = HM_MSG_log_append,
            .log_append = {.log = 1, .first_index = 1, .entries = &entry, .entries_count = 1}});
    size_t size = JOURNAL_RECORD_BYTES + JOURNAL_ALIGN(body.size);
    assert_true(size <= sizeof record);
    record[4] = (uint8_t)body.size;
    record[8] = (uint8_t)sequence;
    record[9] = (uint8_t)(sequence >> 8);
    memcpy(record + JOURNAL_RECORD_BYTES, body.data, body.size);
    uint32_t crc = journal_record_crc(0, number, (struct hm_bytes){record + 4, size - 4});
    for (size_t i = 0; i < 4; i++) {
        record[i] = (uint8_t)(crc >> (8 * i));
    }
    memcpy(into, record, size);
    hm_buf_fini(&body);
    return size;
}

/* A client guesses the next segment number, and writes data that looks like records of that
 * segment. Later writes are short, so the forged data is still present when the segment is
 * reused. */
TEST(test_client_data_is_not_parsed_as_a_record)
{
    static struct outcome outcome;
    static uint8_t value[3000];
    static uint8_t zeros[600];
    struct disk disk = {.room = UINT64_MAX};
    struct hm_journal *journal = hm_journal_new(&model_small);
    for (uint64_t i = 1; i <= 60; i++) {
        uint64_t first;
        uint64_t last = segment_of(&disk, i) || disk.count ? last_number(&disk, &first) : 1;
        for (size_t k = 0; k < 32; k++) {
            /* Wherever the value is stored, one of eight copies is aligned. */
            forge(value + 88 * k + k % 8, last + 1 + k / 8, 2 * i + 40);
        }
        struct hm_bytes body = i % 3 == 1 ? (struct hm_bytes){value, sizeof value}
                                          : (struct hm_bytes){zeros, sizeof zeros};
        struct hm_entry entry = {.term = 1, .body = body};
        hm_journal_write(
            journal,
            &(struct hm_message){
                .kind = HM_MSG_log_append,
                .log_append = {.first_index = i, .entries = &entry, .entries_count = 1}},
            i);
        disk_run(journal, &disk);
        model_write_snapshot(journal, i, 1, i);
        disk_run(journal, &disk);
        journal = restart(journal, &disk, i, &outcome);
        assert_int_equal(outcome.model.last[1], 0);
    }
    assert_true(disk.renames > 10);
    hm_journal_free(journal);
    disk_fini(&disk);
}

/* The data looks like the header of a large future record at every offset. The search for
 * records must still end quickly. */
TEST(test_the_search_for_records_ends_on_adversarial_data)
{
    static struct outcome outcome;
    static uint8_t value[700000];
    const struct hm_journal_config config = {.segment_bytes = 1 << 20, .owner = model_small.owner};
    struct disk disk = {.room = UINT64_MAX};
    struct hm_journal *journal = hm_journal_new(&config);
    for (size_t at = 0; at + 16 <= sizeof value; at += 16) {
        value[at + 6] = 5;   /* a length of 327,680 */
        value[at + 8] = 200; /* a sequence number */
        value[at + 9] = 1;
    }
    for (uint64_t i = 1; i <= 10; i++) {
        for (size_t shift = 0; shift < 2; shift++) { /* in one of the two it is aligned */
            struct hm_entry entry = {.term = 1, .body = {value + shift * 4, sizeof value - 8}};
            hm_journal_write(journal,
                             &(struct hm_message){.kind = HM_MSG_log_append,
                                                  .log_append = {.first_index = 2 * i - 1 + shift,
                                                                 .entries = &entry,
                                                                 .entries_count = 1}},
                             i);
            disk_run(journal, &disk);
        }
        model_write_snapshot(journal, 2 * i, 1, i);
        disk_run(journal, &disk);
        hm_journal_free(journal);
        journal = hm_journal_new(&config);
        model_recover_into(journal, &disk, &outcome);
        assert_string_equal(outcome.error, "");
    }
    assert_true(disk.renames > 5);
    hm_journal_free(journal);
    disk_fini(&disk);
}

/* The rename reports a failure, whether or not it took effect. The old segments are removed and
 * a new segment is created, as without reuse. */
TEST(test_a_failed_rename_falls_back_to_a_new_segment)
{
    for (int done = 0; done < 2; done++) {
        static struct outcome outcome;
        struct disk disk = {.room = UINT64_MAX};
        struct hm_journal *journal = hm_journal_new(&model_small);
        struct hm_journal_batch batch;
        size_t failures = 0;
        size_t removals = 0;
        for (uint64_t i = 1; i <= 100; i++) {
            model_write_entry(journal, i);
            if (i % 10 == 0) {
                model_write_snapshot(journal, i, 1, i);
            }
            while (hm_journal_output(journal, &batch)) {
                bool renames = batch.ops[0].kind == HM_DISK_RENAME;
                for (size_t at = 0; at < batch.count && (done || !renames); at++) {
                    removals += batch.ops[at].kind == HM_DISK_REMOVE;
                    assert_int_equal(disk_do(&disk, &batch.ops[at]), HM_OK);
                }
                failures += renames;
                hm_journal_done(journal, renames ? HM_IO : HM_OK);
                assert_false(hm_journal_failed(journal));
                model_recover(&disk, &outcome);
                assert_string_equal(outcome.error, "");
                assert_true(outcome.model.last[0] >= i - 1);
            }
        }
        assert_true(failures >= 5 && removals > 10 && disk.count <= 7);
        model_expect(&disk, 100, 100);
        hm_journal_free(journal);
        disk_fini(&disk);
    }
}

/* When many segments become obsolete together, only as many are kept for reuse as will be
 * needed, and none if little is written. */
TEST(test_the_reserve_of_segments_is_bounded)
{
    struct disk disk = {.room = UINT64_MAX};
    struct hm_journal *journal = hm_journal_new(&model_small);
    model_write_entries(journal, &disk, 1, 90);
    assert_int_equal(hm_journal_bytes(journal), 30 * 4096);
    model_write_snapshot(journal, 90, 1, 90);
    disk_run(journal, &disk);
    assert_int_equal(hm_journal_bytes(journal), 4096);
    assert_int_equal(disk.count, 1 + 1 + 1 + HM_JOURNAL_RESERVE_MAX); /* in use, spare, snapshot */
    model_write_entries(journal, &disk, 91, 96);
    hm_journal_review(journal);
    disk_run(journal, &disk);
    assert_int_equal(hm_journal_bytes(journal), 2 * 4096);
    assert_int_equal(disk.renames, 2);
    hm_journal_review(journal);
    disk_run(journal, &disk);
    assert_int_equal(disk.count, 2 + 1 + 1);
    uint32_t log;
    assert_true(hm_journal_is_held(journal, &log));
    model_expect(&disk, 90, 96);
    hm_journal_free(journal);
    disk_fini(&disk);
}

/* Regardless of the reserve, startup reads only the active segment and the next segment. */
TEST(test_startup_reads_only_the_active_and_next_segments)
{
    static struct outcome outcome;
    struct disk disk = {.room = UINT64_MAX};
    struct hm_journal *journal = hm_journal_new(&model_small);
    model_write_entries(journal, &disk, 1, 60);
    model_write_snapshot(journal, 60, 1, 60);
    model_write_entries(journal, &disk, 61, 64);
    assert_true(disk.count > 15);
    journal = restart(journal, &disk, 64, &outcome);
    assert_true(outcome.segments_read <= 3);
    assert_true(hm_journal_bytes(journal) <= 2 * 4096);

    /* Segments are reused just as before the restart. */
    size_t allocations = disk.allocations;
    model_write_entries(journal, &disk, 65, 100);
    assert_int_equal(disk.allocations, allocations);
    journal = restart(journal, &disk, 100, &outcome);
    assert_true(outcome.segments_read > 10);
    hm_journal_free(journal);
    disk_fini(&disk);
}

/* If anything is unreadable, recovery uses none of the remaining data. */
TEST(test_an_unreadable_disk_fails_recovery)
{
    static struct outcome outcome;
    static const struct model nothing;
    struct disk disk = {.room = UINT64_MAX};
    struct hm_journal *journal = hm_journal_new(&model_small);
    write_on(journal, &disk, 1, 68);
    hm_journal_free(journal);
    model_recover(&disk, &outcome);
    size_t reads = outcome.reads;
    assert_true(reads >= 4);
    for (size_t i = 1; i <= reads; i++) {
        journal = hm_journal_new(&model_small);
        model_recover_failing(journal, &disk, i, &outcome);
        assert_int_equal(outcome.status, HM_IO);
        assert_non_null(strstr(outcome.error, "cannot read journal-"));
        assert_true(model_equal(&outcome.model, &nothing));
        hm_journal_free(journal);
    }
    disk_fini(&disk);
}

/* On a full disk, the reserve segments are released to make space. */
TEST(test_a_full_disk_gets_the_reserve)
{
    for (int sides = 0; sides < 2; sides++) {
        struct hm_journal_config config = model_small;
        struct disk disk = {.room = UINT64_MAX};
        struct hm_journal_batch batch;
        config.has_side_output = sides;
        struct hm_journal *journal = hm_journal_new(&config);
        model_write_entries(journal, &disk, 1, 20);
        model_write_snapshot(journal, 30, 2, 30);
        disk_run(journal, &disk);
        while (sides && hm_journal_side_output(journal, &batch)) {
            assert_int_equal(disk_do(&disk, &batch.ops[0]), HM_OK);
            assert_false(hm_journal_side_done(journal, HM_OK));
        }
        size_t files = disk.count;
        assert_true(files > 5);
        model_write_snapshot(journal, 40, 3, 40);
        assert_true(hm_journal_output(journal, &batch));
        assert_int_equal(batch.ops[0].kind, HM_DISK_REPLACE);
        assert_int_equal(hm_journal_done(journal, HM_NO_SPACE), 30);
        assert_true(hm_journal_failed(journal));
        if (sides) {
            assert_true(hm_journal_side_output(journal, &batch));
        } else {
            hm_journal_retry(journal);
            assert_true(hm_journal_output(journal, &batch));
        }
        for (size_t i = 0; i < batch.count; i++) {
            assert_int_equal(batch.ops[i].kind, HM_DISK_REMOVE);
            assert_int_equal(disk_do(&disk, &batch.ops[i]), HM_OK);
        }
        if (sides) {
            assert_false(hm_journal_side_done(journal, HM_OK));
        } else {
            assert_int_equal(hm_journal_done(journal, HM_OK), 30);
        }
        assert_true(hm_journal_failed(journal)); /* the failed write is still pending */
        hm_journal_retry(journal);
        assert_int_equal(disk_run(journal, &disk), 40);
        assert_false(hm_journal_failed(journal));
        assert_true(disk.count < files - 3);
        model_expect(&disk, 40, 40);
        hm_journal_free(journal);
        disk_fini(&disk);
    }
}
