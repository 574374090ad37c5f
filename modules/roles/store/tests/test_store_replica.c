/* Tests dataset replicas that write concurrently, each with an in-memory file. simulation.c
 * tests long histories with faults. */
#include "core/base/memory.h"
#include "modules/roles/store/list_order.h"
#include "modules/roles/store/replica.h"
#include "modules/roles/store/resync_backup.h"
#include "modules/roles/store/row_merge.h"
#include "modules/roles/store/row_reader.h"
#include "modules/roles/store/tests/replica_pair.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool has_row(struct hm_store_replica *replica, const char *key)
{
    sqlite3_stmt *statement = hm_store_sql(&replica->file, "SELECT 1 FROM kept WHERE key = ?", "t",
                                           hm_bytes_of_text(key));
    bool has = hm_store_step(&replica->file, statement);
    sqlite3_reset(statement);
    assert_int_equal(hm_store_file_error(&replica->file), HM_OK);
    return has;
}

/* Makes replica 1 pull once from replica 0. `meanwhile`, unless NULL, runs before the reply
 * arrives. Returns true if another pull is needed. */
static bool pull(struct pair *pair, void (*meanwhile)(struct hm_store_replica *))
{
    struct hm_arena arena = {0};
    struct hm_buf question = {0};
    struct hm_buf answer = {0};
    struct hm_store_message message;
    uint64_t list = pair->replicas[1].list;
    hm_store_replica_build_pull(&pair->replicas[1], pair->now_ms, &question);
    assert_int_equal(hm_store_decode(hm_buf_view(&question), HM_KIND_store_pull, &arena, &message),
                     HM_OK);
    assert_int_equal(
        hm_store_replica_answer(&pair->replicas[0], pair->now_ms, &message.store_pull, &answer),
        HM_OK);
    assert_int_equal(hm_store_decode(hm_buf_view(&answer), HM_KIND_store_pulled, &arena, &message),
                     HM_OK);
    if (meanwhile) {
        meanwhile(&pair->replicas[1]);
    }
    bool more =
        hm_store_replica_apply_pull(&pair->replicas[1], list, pair->now_ms, &message.store_pulled);
    hm_buf_fini(&question);
    hm_buf_fini(&answer);
    hm_arena_fini(&arena);
    return more;
}

/* Two replicas concurrently patch different fields of a row that does not exist. The row gets
 * both fields. */
TEST(test_concurrent_patches_of_a_new_row_are_merged)
{
    enum { NEVER_EXISTED, DELETED, HAS_ENDED, ENDED_AND_DELETED_BY_ONE, ONE_HAS_FORGOTTEN, WAYS };
    for (int way = 0; way < WAYS; way++) {
        struct pair pair;
        begin_pair(&pair);
        if (way == ONE_HAS_FORGOTTEN) { /* deletions, up to a later step */
            pair.replicas[1].vector.forgotten = UINT64_C(1) << 39;
        } else if (way != NEVER_EXISTED) {
            patch(&pair, 0, "{\"old\":0,\"until\":1800000001}");
            exchange(&pair);
        }
        if (way == DELETED) {
            change_row(
                &pair, 0,
                &(struct hm_store_change){.what = HM_STORE_DELETE, .key = hm_bytes_of_text("row")});
            patch(&pair, 1, "{\"late\":1}"); /* into the row that was deleted */
            exchange(&pair);
            expect_row(&pair, NULL);
        }
        pair.now_ms += 60000;
        patch(&pair, 0, "{\"a\":1}");
        pair.now_ms += 100;
        if (way == ENDED_AND_DELETED_BY_ONE) {
            pair.replicas[1].vector.stable = HM_STORE_TIME(START_MS + 2000);
            assert_true(hm_store_replica_last_end(&pair.replicas[1], pair.now_ms) > 0);
            hm_store_replica_tick(&pair.replicas[1], pair.now_ms); /* replica 0 is offline */
            assert_int_equal(hm_store_replica_last_end(&pair.replicas[1], pair.now_ms), 0);
        }
        patch(&pair, 1, "{\"b\":2}");
        exchange(&pair);
        expect_row(&pair, "{\"a\":1,\"b\":2}");
        end_pair(&pair);
    }
}

/* One replica extends the lifetime of an expiring row. The other replica, which has not received
 * the extension, must not delete the row. */
/* Messages limit the number of writers and cells, and everything that is saved must remain
 * readable. */
TEST(test_forged_changes_are_bounded)
{
    struct pair pair;
    HM_LOCAL(hm_arena, arena);
    begin_pair(&pair);
    struct hm_store_replica *replica = &pair.replicas[0];
    uint64_t writer = pair.replicas[1].vector.writer;
    struct hm_store_pulled pulled = {.has = {.writer = writer, .writers_count = 65536}};
    pulled.has.writers = hm_arena_alloc(&arena, 65536, sizeof *pulled.has.writers);
    for (uint64_t i = 0; i < 65536; i++) {
        pulled.has.writers[i].writer = writer + (i << 8);
    }
    hm_store_replica_build_pull(replica, pair.now_ms, &pair.pushes[0]);
    assert_false(hm_store_replica_apply_pull(replica, 1, pair.now_ms, &pulled));
    assert_int_equal(replica->vector.writers_count, 1);

    struct hm_store_row row = {.key = hm_bytes_of_text("row"), .cells_count = 33000};
    row.cells = hm_arena_alloc(&arena, row.cells_count, sizeof *row.cells);
    for (uint64_t round = 1; round <= 2; round++) {
        struct hm_store_push push = {.dataset = 1,
                                     .list = 1,
                                     .writer = writer,
                                     .time = writer + (round << 8),
                                     .rows = &row,
                                     .rows_count = 1};
        for (uint32_t i = 0; i < row.cells_count; i++) {
            char *name = hm_arena_alloc(&arena, 16, 1);
            if (i > 0) {
                snprintf(name, 16, "\"%u%05u\"", (unsigned)round, i);
            }
            row.cells[i] = (struct hm_store_cell){.name = hm_bytes_of_text(name),
                                                  .value = hm_bytes_of_text("1"),
                                                  .row = 2,
                                                  .time = push.time,
                                                  .writer = writer};
        }
        assert_int_equal(hm_store_replica_apply_push(replica, pair.now_ms, &push),
                         round == 1 ? HM_OK : HM_BAD_BYTES);
        assert_int_equal(hm_store_replica_commit(replica, pair.now_ms), HM_OK);
    }
    end_pair(&pair);
}

/* Concurrent writes share one round and one push. */
TEST(test_a_round_has_more_rows_than_a_push_takes)
{
    struct pair pair;
    struct hm_buf why = {0};
    struct hm_store_change change = {.what = HM_STORE_DELETE, .key = hm_bytes_of_text("row")};
    struct hm_store_write write = {.changes = &change, .changes_count = 1};
    begin_pair(&pair);
    for (size_t i = 0; i <= 65536; i++) {
        assert_int_equal(hm_store_replica_write(&pair.replicas[0], pair.now_ms, &write, &why),
                         HM_OK);
    }
    assert_true(hm_store_replica_push(&pair.replicas[0], &pair.pushes[0]) &&
                pair.pushes[0].size <= 128u << 10);
    assert_int_equal(hm_store_replica_commit(&pair.replicas[0], pair.now_ms), HM_OK);
    end_pair(&pair);
}

TEST(test_a_row_with_an_extended_ttl_does_not_expire)
{
    struct pair pair;
    begin_pair(&pair);
    patch(&pair, 0, "{\"a\":1,\"until\":1800000001}");
    exchange(&pair);
    patch(&pair, 1, "{\"until\":1800000100}");
    pair.now_ms += 5000;
    hm_store_replica_tick(&pair.replicas[0], pair.now_ms);
    exchange(&pair);
    expect_row(&pair, "{\"a\":1,\"until\":1800000100}");
    end_pair(&pair);
}

/* One replica removes a field that a second replica changed earlier. */
TEST(test_a_removed_field_stays_removed)
{
    struct pair pair;
    begin_pair(&pair);
    patch(&pair, 0, "{\"a\":1,\"b\":1}");
    exchange(&pair);
    patch(&pair, 1, "{\"a\":2}");
    pair.now_ms += 100;
    patch(&pair, 0, "{\"a\":null}");
    exchange(&pair);
    expect_row(&pair, "{\"b\":1}");
    end_pair(&pair);
}

/* A change that is too long for a push is not marked as received, and is pulled instead. */
TEST(test_a_long_change_is_pulled)
{
    struct pair pair;
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, json);
    struct hm_store_message message;
    begin_pair(&pair);
    hm_buf_append_text(&json, "{\"t\":\"");
    memset(hm_buf_extend(&json, 320000), 'x', 320000);
    hm_buf_append_text(&json, "\"}");
    patch(&pair, 0, hm_buf_text(&json));
    assert_int_equal(
        hm_store_decode(hm_buf_view(&pair.pushes[0]), HM_KIND_store_push, &arena, &message), HM_OK);
    assert_int_equal(
        hm_store_replica_apply_push(&pair.replicas[1], pair.now_ms, &message.store_push),
        HM_CONFLICT);
    assert_false(pull(&pair, NULL));
    assert_int_equal(hm_store_replica_commit(&pair.replicas[1], pair.now_ms), HM_OK);
    expect_row(&pair, "{\"t\":\"xxx");
    take_pushes(&pair, 0);

    /* A write with several changes is atomic. */
    json.data[2] = 'u';
    struct hm_buf why = {0};
    struct hm_store_change changes[] = {{.what = HM_STORE_PUT,
                                         .key = hm_bytes_of_text("other"),
                                         .row = hm_bytes_of_text("{\"a\":1}")},
                                        {.what = HM_STORE_PATCH,
                                         .key = hm_bytes_of_text("row"),
                                         .row = hm_bytes_of_text(hm_buf_text(&json))}};
    struct hm_store_write write = {.changes = changes, .changes_count = 2};
    assert_int_equal(hm_store_replica_write(&pair.replicas[0], pair.now_ms, &write, &why),
                     HM_TOO_LARGE);
    assert_non_null(strstr(hm_buf_text(&why), "row row is too large"));
    assert_int_equal(hm_store_replica_commit(&pair.replicas[0], pair.now_ms), HM_OK);
    assert_false(has_row(&pair.replicas[0], "other"));
    expect_row(&pair, "{\"t\":\"xxx");
    hm_buf_fini(&why);
    end_pair(&pair);
}

/* The writer and its peer write each row of a batch once, whatever the order of the changes. The
 * changes of a row take effect in their order. */
TEST(test_a_batch_writes_each_row_once)
{
    enum { CHANGES = 1024 };
    struct pair pair;
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, why);
    struct hm_store_change *changes = hm_arena_alloc(&arena, CHANGES, sizeof *changes);
    begin_pair(&pair);
    patch(&pair, 0, "{\"deleted\":1}");
    exchange(&pair);
    for (int i = 0; i < CHANGES; i++) {
        char json[32];
        snprintf(json, sizeof json, "{\"n\":%d}", i);
        changes[i] = (struct hm_store_change){.what = HM_STORE_PATCH,
                                              .key = hm_bytes_of_text(i % 2 ? "other" : "row"),
                                              .row = hm_arena_copy(&arena, hm_bytes_of_text(json))};
    }
    changes[500] = (struct hm_store_change){.what = HM_STORE_DELETE, .key = changes[0].key};
    changes[504].row = hm_bytes_of_text("{\"kept\":1}");
    int before[] = {sqlite3_total_changes(pair.replicas[0].file.db),
                    sqlite3_total_changes(pair.replicas[1].file.db)};
    struct hm_store_write write = {.changes = changes, .changes_count = CHANGES};
    assert_int_equal(hm_store_replica_write(&pair.replicas[0], pair.now_ms, &write, &why), HM_OK);
    hm_store_replica_push(&pair.replicas[0], &pair.pushes[0]);
    assert_int_equal(hm_store_replica_commit(&pair.replicas[0], pair.now_ms), HM_OK);
    exchange(&pair);
    expect_row(&pair, "{\"kept\":1,\"n\":1022}");
    for (size_t i = 0; i < 2; i++) {
        /* Both rows and the version vector. The peer also saves a row that a patch creates anew. */
        assert_in_range(sqlite3_total_changes(pair.replicas[i].file.db) - before[i], 3, 4);
    }
    end_pair(&pair);
}

/* Each start of a replica is a new writer. The previous writer's changes hold back the stable
 * time until all replicas have them. That writer is then dropped from the vector, and readers
 * that have seen it do not block. */
TEST(test_an_ended_writer_is_dropped_from_the_vector)
{
    const uint64_t first = HM_STORE_TIME(1000), second = HM_STORE_TIME(9000),
                   other = HM_STORE_TIME(1000) | 1, wrote = HM_STORE_TIME(5000),
                   now = HM_STORE_TIME(HM_STORE_FORGET_MS + 10000);
    struct hm_store_known of_a[] = {{first, wrote, wrote}, {second, now, 0}, {other, now, 0}};
    struct hm_store_known of_b[] = {{first, wrote - 1, 0}, {second, now, 0}, {other, now, 0}};
    struct hm_store_vector a = {.writer = second, .writers = of_a, .writers_count = 3};
    struct hm_store_vector b = {.writer = other, .writers = of_b, .writers_count = 3};
    const struct hm_store_vector *all[] = {&a, &b};
    struct hm_store_known seen = {first, wrote, wrote};
    assert_int_equal(hm_vector_stable(all, 2), wrote - 1);
    of_b[0].known = wrote;
    assert_int_equal(hm_vector_stable(all, 2), now);
    a.stable = b.stable = now;
    assert_true(hm_vector_trim(&a, all, 2, HM_STORE_TIME(HM_STORE_FORGET_MS)));
    assert_int_equal(a.writers_count, 2);
    assert_true(
        hm_vector_knows(&a, &(struct hm_store_vector){.writers = &seen, .writers_count = 1}));
}

/* A sole replica is listed together with a second replica again. If the sole replica has
 * received everything that the second considers stable, the list is outdated, for example after
 * a restore of the control plane. Otherwise, the sole replica's disk was rolled back. */
TEST(test_the_stale_replica_copies_after_a_period_alone)
{
    const uint64_t own = HM_STORE_TIME(1000), other = HM_STORE_TIME(1000) | 1,
                   parted = HM_STORE_TIME(5000), now = HM_STORE_TIME(2 * HM_STORE_FORGET_MS);
    struct hm_store_known of_a[] = {{own, now, now}, {other, parted, 0}};
    struct hm_store_vector a = {
        .writer = own, .stable = parted, .writers = of_a, .writers_count = 2};
    struct hm_store_known of_b[] = {{own, parted, 0}};
    struct hm_store_vector b = {.writer = now + HM_STORE_TIME(1) + 1,
                                .stable = parted,
                                .writers = of_b,
                                .writers_count = 1};
    const struct hm_store_vector *all[] = {&a};
    a.stable = hm_vector_stable(all, 1);
    (void)hm_vector_trim(&a, all, 1, HM_STORE_TIME(HM_STORE_FORGET_MS));
    assert_false(hm_vector_needs_copy(&b, &a));
    b.stable = parted + HM_STORE_TIME(1000);
    assert_true(hm_vector_needs_copy(&b, &a));
    assert_false(hm_vector_needs_copy(&a, &b));
    /* A reader is not a replica, and refetches all rows. */
    a.forgotten = parted + HM_STORE_TIME(2000);
    a.writers_count = 1;
    assert_true(hm_vector_needs_copy(&a, &(struct hm_store_vector){.stable = own}));
    a.writers_count = 2;
    b.stable = a.stable; /* b was added, and has copied the sole replica */
    assert_false(hm_vector_needs_copy(&b, &a) || hm_vector_needs_copy(&a, &b));
    b.stable = 0; /* b has no file */
    a.writers_count = 1;
    assert_false(hm_vector_needs_copy(&b, &a));
}

/* Replica 1 rejoins the dataset and copies replica 0, whose `stable` is later than a row of
 * replica 1. Replica 1 saves that row to a backup file if replica 0 never had it. This happens
 * when a restored record lists a machine that has given up its replica and starts empty. */
TEST(test_rows_are_backed_up_before_a_copy_of_an_empty_replica)
{
    enum { NEVER_HAD_IT, HAS_IT, WRITER_HAS_ENDED };
    for (int kind = NEVER_HAD_IT; kind <= WRITER_HAS_ENDED; kind++) {
        struct pair pair;
        char file[] = "/tmp/hm-test-XXXXXX";
        char aside[sizeof file + 8];
        begin_pair(&pair);
        struct hm_store_replica *other = &pair.replicas[0], *replica = &pair.replicas[1];
        char *path = replica->path;
        close(mkstemp(file));
        snprintf(aside, sizeof aside, "%s.aside", file);
        patch(&pair, 1, "{\"a\":1}");
        if (kind != NEVER_HAD_IT) {
            exchange(&pair);
        }
        pair.now_ms += 2 * HM_STORE_FORGET_MS;
        other->vector.stable = replica->vector.stable = HM_STORE_TIME(pair.now_ms);
        if (kind == WRITER_HAS_ENDED) {
            const struct hm_store_vector *all[] = {&other->vector, &other->vector};
            assert_true(hm_vector_trim(&other->vector, all, 2, 0));
        }
        replica->must_copy = true;
        replica->path = file;
        replica->skips_backup = false;
        assert_false(pull(&pair, NULL));
        replica->path = path;
        unlink(file);
        assert_int_equal(unlink(aside) == 0, kind == NEVER_HAD_IT);
        end_pair(&pair);
    }
}

/* ---- a full disk ---- */

/* Limits the growth of a replica's file to `more` pages; -1 removes the limit. */
static void limit_file(struct hm_store_replica *replica, int more)
{
    char sql[64];
    sqlite3_stmt *statement;
    assert_int_equal(
        sqlite3_prepare_v2(replica->file.db, "PRAGMA page_count", -1, &statement, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_step(statement), SQLITE_ROW);
    int pages = more < 0 ? INT32_MAX - 1 : sqlite3_column_int(statement, 0) + more;
    sqlite3_finalize(statement);
    snprintf(sql, sizeof sql, "PRAGMA max_page_count = %d", pages);
    assert_int_equal(sqlite3_exec(replica->file.db, sql, NULL, NULL, NULL), SQLITE_OK);
}

/* Puts a row with a text of `bytes` bytes, and leaves the transaction open. */
static void put(struct hm_store_replica *replica, const char *key, size_t bytes)
{
    struct hm_buf row = {0};
    struct hm_buf why = {0};
    hm_buf_append_text(&row, "{\"t\":\"");
    memset(hm_buf_extend(&row, bytes), 'x', bytes);
    hm_buf_append_text(&row, "\"}");
    struct hm_store_change change = {
        .what = HM_STORE_PUT, .key = hm_bytes_of_text(key), .row = hm_buf_view(&row)};
    struct hm_store_write write = {.changes = &change, .changes_count = 1};
    assert_int_equal(hm_store_replica_write(replica, START_MS, &write, &why), HM_OK);
    hm_buf_fini(&row);
}

/* SQLite rolls a transaction back automatically when the disk is full. Later writes of that
 * transaction must not be committed without the earlier writes. */
TEST(test_full_disk_keeps_all_or_nothing)
{
    struct pair pair;
    begin_pair(&pair);
    struct hm_store_replica *replica = &pair.replicas[0];
    uint64_t sum = replica->vector.sum;
    limit_file(replica, 3);
    put(replica, "before", 1);
    put(replica, "large", 100000);
    assert_true(sqlite3_get_autocommit(replica->file.db)); /* SQLite has rolled back */
    put(replica, "after", 1);
    assert_int_equal(hm_store_replica_commit(replica, START_MS), HM_NO_SPACE);
    assert_int_equal(replica->vector.sum, sum);
    assert_false(has_row(replica, "before") || has_row(replica, "large") ||
                 has_row(replica, "after"));
    limit_file(replica, -1);
    put(replica, "later", 100000);
    assert_int_equal(hm_store_replica_commit(replica, START_MS), HM_OK);
    assert_true(has_row(replica, "later"));
    end_pair(&pair);
}

/* The disk is full for the first message of a multi-message reply. The replica must request
 * those rows again, and must not claim to have them. */
TEST(test_rows_are_requested_again_after_a_full_disk)
{
    struct pair pair;
    begin_pair(&pair);
    struct hm_store_replica *replica = &pair.replicas[1];
    put(&pair.replicas[0], "a", 400000);
    put(&pair.replicas[0], "b", 400000);
    assert_int_equal(hm_store_replica_commit(&pair.replicas[0], START_MS), HM_OK);
    limit_file(replica, 3);
    assert_true(pull(&pair, NULL));
    assert_int_equal(hm_store_replica_commit(replica, START_MS), HM_NO_SPACE);
    limit_file(replica, -1);
    for (bool more = true; more;) {
        more = pull(&pair, NULL);
        assert_int_equal(hm_store_replica_commit(replica, START_MS), HM_OK);
    }
    assert_true(has_row(replica, "a") && has_row(replica, "b"));
    assert_int_equal(replica->vector.sum, pair.replicas[0].vector.sum);
    end_pair(&pair);
}

/* A change is pushed while it is being written. If the local disk is full, only the peers have
 * the change, and this replica pulls it from them. */
TEST(test_a_pushed_change_is_pulled_back_after_a_full_disk)
{
    struct pair pair;
    begin_pair(&pair);
    struct hm_store_replica *replica = &pair.replicas[1];
    struct hm_buf row = {0};
    struct hm_buf why = {0};
    hm_buf_append_text(&row, "{\"t\":\"");
    memset(hm_buf_extend(&row, 100000), 'x', 100000);
    hm_buf_append_text(&row, "\"}");
    struct hm_store_change change = {
        .what = HM_STORE_PUT, .key = hm_bytes_of_text("row"), .row = hm_buf_view(&row)};
    struct hm_store_write write = {.changes = &change, .changes_count = 1};
    limit_file(replica, 3);
    assert_int_equal(hm_store_replica_write(replica, START_MS, &write, &why), HM_OK);
    hm_store_replica_push(replica, &pair.pushes[1]);
    assert_int_equal(hm_store_replica_commit(replica, START_MS), HM_NO_SPACE);
    hm_buf_fini(&row);
    take_pushes(&pair, 1);
    limit_file(replica, -1);
    assert_false(has_row(replica, "row"));
    assert_false(pull(&pair, NULL));
    assert_int_equal(hm_store_replica_commit(replica, START_MS), HM_OK);
    assert_true(has_row(replica, "row"));
    end_pair(&pair);
}

/* The clock of replica 1 was ten minutes ahead, so other replicas reject its changes. Replica 1
 * copies another replica and continues with current timestamps, unless that replica also has
 * future timestamps. */
TEST(test_a_replica_recovers_from_a_clock_that_was_ahead)
{
    struct pair pair;
    begin_pair(&pair);
    struct hm_store_replica *replica = &pair.replicas[1];
    pair.now_ms = START_MS + 600000;
    patch(&pair, 1, "{\"a\":1}");
    replica->peers[0].reported = replica->last;
    hm_store_replica_refused(replica, START_MS);
    assert_false(replica->must_copy);
    replica->peers[0].reported = 0;
    hm_store_replica_refused(replica, START_MS);
    assert_true(replica->must_copy);
    pair.now_ms = START_MS + 1000;
    /* With a full disk, it keeps the rows that only it has. */
    char directory[] = "/tmp/hm-test-XXXXXX";
    char aside[sizeof directory + 8];
    char *path = replica->path;
    snprintf(aside, sizeof aside, "%s/a.aside", mkdtemp(directory));
    assert_int_equal(symlink("/dev/full", aside), 0);
    aside[strlen(directory) + 2] = '\0';
    replica->path = aside;
    replica->skips_backup = false;
    assert_false(pull(&pair, NULL));
    assert_true(replica->must_copy && has_row(replica, "row"));
    replica->path = path;
    replica->skips_backup = true;
    aside[strlen(directory) + 2] = '.';
    unlink(aside);
    rmdir(directory);
    assert_false(pull(&pair, NULL));
    assert_int_equal(hm_store_replica_commit(replica, pair.now_ms), HM_OK);
    assert_in_range(HM_STORE_MS(replica->last), START_MS, START_MS + 60000);
    end_pair(&pair);
}

/* The clock of replica 1 is four minutes slow, and a one-minute session starts there. */
TEST(test_a_slow_clock_does_not_shorten_the_ttl_of_a_row)
{
    struct pair pair;
    begin_pair(&pair);
    pair.now_ms = START_MS + 240000;
    patch(&pair, 0, "{\"a\":1}");
    exchange(&pair);
    pair.now_ms = START_MS;
    change_row(&pair, 1,
               &(struct hm_store_change){.what = HM_STORE_PATCH,
                                         .key = hm_bytes_of_text("row"),
                                         .row = hm_bytes_of_text("{\"a\":2}"),
                                         .for_ms = 60000});
    exchange(&pair);
    pair.now_ms = START_MS + 241000;
    expect_row(&pair, "\"a\":2");
    pair.now_ms = START_MS + 301000;
    expect_row(&pair, NULL);
    end_pair(&pair);
}

/* Makes two peers agree on different rows, so that the replica must copy one of them. */
static void become_odd(struct hm_store_replica *replica)
{
    for (uint8_t i = 0; i < 2; i++) {
        hm_vector_fini(&replica->peers[i].vector);
        replica->peers[i] =
            (struct hm_store_replica_peer){.number = (uint8_t)(2 * i), .differs = true};
    }
    replica->peer_count = 2;
    hm_store_replica_tick(replica, START_MS);
    assert_true(replica->must_copy);
    replica->peer_count = 1;
}

/* A replica starts a full copy while an incremental reply is in flight. The incremental reply
 * must not be mistaken for the copy. */
TEST(test_an_answer_from_before_the_copy_is_ignored)
{
    struct pair pair;
    begin_pair(&pair);
    patch(&pair, 0, "{\"a\":1}");
    assert_false(pull(&pair, NULL));
    assert_int_equal(hm_store_replica_commit(&pair.replicas[1], START_MS), HM_OK);
    assert_true(pull(&pair, become_odd));
    assert_int_equal(hm_store_replica_commit(&pair.replicas[1], START_MS), HM_OK);
    assert_true(has_row(&pair.replicas[1], "row"));
    assert_false(pull(&pair, NULL));
    assert_int_equal(hm_store_replica_commit(&pair.replicas[1], START_MS), HM_OK);
    assert_true(!pair.replicas[1].must_copy && has_row(&pair.replicas[1], "row"));
    end_pair(&pair);
}

/* Changes the replica list, and builds a new pull request. */
static void change_list(struct hm_store_replica *replica)
{
    struct hm_dataset_replica listed[2] = {{.number = 0}, {.number = 1}};
    struct hm_dataset dataset = {.replicas = listed, .replicas_count = 2};
    struct hm_buf question = {0};
    hm_store_replica_set_list(replica, replica->list + 1, &dataset, START_MS);
    hm_store_replica_build_pull(replica, START_MS, &question);
    hm_buf_fini(&question);
}

/* A reply to a pull from before the list changed is ignored, and is not treated as the peer's
 * complete state. */
TEST(test_an_answer_for_another_list_is_ignored)
{
    struct pair pair;
    begin_pair(&pair);
    patch(&pair, 0, "{\"a\":1}");
    assert_true(pull(&pair, change_list));
    assert_int_equal(hm_store_replica_commit(&pair.replicas[1], START_MS), HM_OK);
    assert_false(has_row(&pair.replicas[1], "row"));
    pair.replicas[0].list++;
    assert_false(pull(&pair, NULL));
    assert_int_equal(hm_store_replica_commit(&pair.replicas[1], START_MS), HM_OK);
    assert_true(has_row(&pair.replicas[1], "row"));
    end_pair(&pair);
}

/* Two replicas have grown a row beyond the size limit of a reply, so a copy receives the row in
 * two replies. */
TEST(test_an_oversized_row_is_copied_in_two_answers)
{
    struct pair pair;
    struct hm_buf json = {0};
    int answers = 1;
    begin_pair(&pair);
    patch(&pair, 0, "{\"begin\":0}");
    exchange(&pair);
    for (size_t i = 0; i < 8; i++) { /* each is pushed */
        hm_buf_clear(&json);
        hm_buf_printf(&json, "{\"%zu\":\"", i);
        memset(hm_buf_extend(&json, 100000), 'x', 100000);
        hm_buf_append_text(&json, "\"}");
        patch(&pair, i % 2, hm_buf_text(&json));
    }
    exchange(&pair);
    become_odd(&pair.replicas[1]);
    for (; pull(&pair, NULL); answers++) {
        assert_int_equal(hm_store_replica_commit(&pair.replicas[1], pair.now_ms), HM_OK);
        assert_true(answers < 3);
    }
    assert_int_equal(hm_store_replica_commit(&pair.replicas[1], pair.now_ms), HM_OK);
    assert_int_equal(answers, 2);
    expect_row(&pair, "\"begin\":0");
    hm_buf_fini(&json);
    end_pair(&pair);
}

/* The file that a full resync saves must be importable, like an export. */
TEST(test_an_oversized_row_is_saved_in_several_lines)
{
    struct pair pair;
    HM_LOCAL(hm_buf, text);
    begin_pair(&pair);
    patch(&pair, 0, "{\"until\":1900000000}");
    exchange(&pair);
    for (size_t i = 0; i < 2; i++) {
        hm_buf_clear(&text);
        for (size_t field = 0; field < 1000; field++) {
            hm_buf_printf(&text, "%c\"%zu-%03zu\":1", field ? ',' : '{', i, field);
        }
        hm_buf_append_text(&text, "}");
        patch(&pair, i, hm_buf_text(&text));
    }
    exchange(&pair);

    char directory[] = "/tmp/hm-test-XXXXXX";
    hm_buf_clear(&text);
    hm_buf_printf(&text, "%s/a", mkdtemp(directory));
    struct hm_store_replica *replica = &pair.replicas[0];
    char *path = replica->path;
    replica->path = hm_buf_text(&text);
    assert_int_equal(hm_store_quarantine(replica, (struct hm_store_vector){}), 0);
    replica->path = path;
    hm_buf_append_text(&text, "." HM_STORE_QUARANTINE);
    FILE *file = fopen(hm_buf_text(&text), "re");
    size_t field_count = 0;
    for (size_t i = 0; i < 2; i++) {
        json_auto_t *line = json_loadf(file, JSON_DISABLE_EOF_CHECK, nullptr);
        const json_t *row = json_object_get(line, "row");
        assert_non_null(json_object_get(line, i ? "merge" : "patch"));
        assert_non_null(json_object_get(row, "until"));
        assert_true(json_object_size(row) <= HM_ROW_FIELDS_MAX);
        field_count += json_object_size(row) - 1;
    }
    assert_int_equal(field_count, 2000);
    fclose(file);
    unlink(hm_buf_text(&text));
    rmdir(directory);
    end_pair(&pair);
}

static enum hm_status find_position(struct hm_store_replica *replica, const char *behind,
                                    char position[static 64])
{
    struct hm_arena arena = {0};
    struct hm_buf why = {0};
    struct hm_store_change change = {.key = hm_bytes_of_text("list:new"),
                                     .by = hm_bytes_of_text("place"),
                                     .behind = hm_bytes_of_text(behind)};
    struct hm_store_write write = {.changes = &change, .changes_count = 1};
    enum hm_status status = hm_list_order_set(&replica->file, &write, START_MS, &arena, &why);
    assert_true(status == HM_OK || why.size);
    snprintf(position, 64, "%.*s", HM_TEXT(change.row));
    hm_arena_fini(&arena);
    hm_buf_fini(&why);
    return status;
}

/* Two replicas that insert a row at the same list position generate different sort keys. */
TEST(test_concurrent_inserts_get_different_list_positions)
{
    char positions[2][64];
    struct pair pair;
    begin_pair(&pair);
    struct hm_store_replica *replica = &pair.replicas[0];
    change_row(&pair, 0,
               &(struct hm_store_change){.what = HM_STORE_PUT,
                                         .key = hm_bytes_of_text("list:a"),
                                         .row = hm_bytes_of_text("{\"place\":\"B\"}")});
    assert_int_equal(find_position(replica, "list:a", positions[0]), HM_OK);
    assert_int_equal(find_position(replica, "list:a", positions[1]), HM_OK);
    assert_true(strcmp(positions[0], "{\"place\":\"B") > 0 &&
                strcmp(positions[0], positions[1]) != 0);
    assert_int_equal(find_position(replica, "", positions[0]), HM_OK);
    assert_true(strcmp(positions[0], "{\"place\":\"B") < 0);
    assert_int_equal(find_position(replica, "list:gone", positions[0]), HM_NOT_FOUND);
    assert_int_equal(find_position(replica, "other:a", positions[0]), HM_NOT_FOUND);
    change_row(&pair, 0,
               &(struct hm_store_change){.what = HM_STORE_PUT,
                                         .key = hm_bytes_of_text("list:b"),
                                         .row = hm_bytes_of_text("{\"place\":\"B\"}")});
    assert_int_equal(find_position(replica, "list:a", positions[0]), HM_BAD_ARGUMENT);
    assert_int_equal(find_position(replica, "list:b", positions[0]), HM_OK);
    for (size_t i = 0; i < 100; i++) {
        char key[16];
        snprintf(key, sizeof key, "list:%zu", i);
        put(replica, key, 1);
    }
    hm_store_file_limit(&replica->file, 1);
    replica->file.until_us = 0; /* the time limit has expired */
    assert_int_equal(find_position(replica, "list:a", positions[0]), HM_TOO_LARGE);
    hm_store_file_limit(&replica->file, 0);
    assert_int_equal(hm_store_replica_commit(replica, START_MS), HM_OK);

    /* A patch that only removes fields does not create a row. */
    patch(&pair, 0, "{\"phone\":null}");
    assert_false(has_row(replica, "row"));
    end_pair(&pair);
}

/* After a failed commit, the only replica cannot read its file. It resumes once the file is
 * readable. */
TEST(test_a_replica_resumes_once_its_file_is_readable)
{
    struct pair pair;
    begin_pair(&pair);
    struct hm_store_replica *replica = &pair.replicas[0];
    replica->peer_count = 0;
    put(replica, "before", 1);
    assert_int_equal(hm_store_replica_commit(replica, START_MS), HM_OK);
    sqlite3_busy_timeout(replica->file.db, 0);
    assert_int_equal(sqlite3_exec(pair.anchors[0], "BEGIN EXCLUSIVE", NULL, NULL, NULL), SQLITE_OK);
    put(replica, "row", 1);
    assert_int_equal(hm_store_replica_commit(replica, START_MS), HM_IO);
    assert_true(replica->must_copy);
    hm_store_replica_tick(replica, START_MS);
    assert_true(replica->must_copy);
    assert_int_equal(sqlite3_exec(pair.anchors[0], "COMMIT", NULL, NULL, NULL), SQLITE_OK);
    hm_store_replica_tick(replica, START_MS);
    assert_false(replica->must_copy);
    put(replica, "after", 1);
    assert_int_equal(hm_store_replica_commit(replica, START_MS), HM_OK);
    assert_true(has_row(replica, "before") && has_row(replica, "after"));

    /* A corrupt file is reported with this status, so that it is closed and copied from another
     * replica. */
    assert_int_equal(
        sqlite3_exec(pair.anchors[0], "UPDATE kept SET cells = x'00'", NULL, NULL, NULL),
        SQLITE_OK);
    put(replica, "after", 1);
    assert_int_equal(hm_store_replica_commit(replica, START_MS), HM_DAMAGED);
    assert_true(replica->is_damaged);
    end_pair(&pair);
}

/* Delivers the only pending push of replica 0 to replica 1, and returns the response. */
static enum hm_status deliver_push(struct pair *pair)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_store_message message;
    assert_int_equal(
        hm_store_decode(hm_buf_view(&pair->pushes[0]), HM_KIND_store_push, &arena, &message),
        HM_OK);
    enum hm_status status =
        hm_store_replica_apply_push(&pair->replicas[1], pair->now_ms, &message.store_push);
    assert_int_equal(hm_store_replica_commit(&pair->replicas[1], pair->now_ms), HM_OK);
    hm_buf_clear(&pair->pushes[0]);
    return status;
}

/* After a double rollback, a replica lists the new writer, whose timestamps are already stable. */
TEST(test_a_push_that_is_not_stored_is_not_acknowledged)
{
    static const int value_bytes[] = {1, 200000}; /* a push, and an announcement */
    HM_EACH(value_bytes, HM_COUNT(value_bytes), size) {
        struct pair pair;
        HM_LOCAL(hm_buf, json);
        begin_pair(&pair);
        assert_false(pull(&pair, NULL));
        pair.replicas[1].vector.stable = HM_STORE_TIME(pair.now_ms + 100);
        hm_buf_printf(&json, "{\"a\":\"%*s\"}", *size, "");
        patch(&pair, 0, hm_buf_text(&json));
        assert_int_equal(deliver_push(&pair), HM_CONFLICT);
        pair.now_ms += 200; /* acknowledging the next push would confirm the first push too */
        patch(&pair, 0, "{\"b\":1}");
        assert_int_equal(deliver_push(&pair), HM_CONFLICT);
        end_pair(&pair);
    }
}

TEST(test_a_push_that_is_stored_or_superseded_is_acknowledged)
{
    struct pair pair;
    begin_pair(&pair);
    patch(&pair, 0, "{\"a\":1}");
    assert_false(pull(&pair, NULL));
    assert_int_equal(deliver_push(&pair), HM_OK);
    patch(&pair, 0, "{\"a\":2}");
    assert_false(pull(&pair, NULL));
    change_row(&pair, 1,
               &(struct hm_store_change){.what = HM_STORE_DELETE, .key = hm_bytes_of_text("row")});
    assert_int_equal(deliver_push(&pair), HM_OK);
    end_pair(&pair);
}

/* Only the last row of a large write is missing, because the receiver has replaced the other row.
 */
TEST(test_every_row_of_an_announcement_is_verified)
{
    static const uint32_t counts[] = {100, 5000}; /* all versions fit, or only the oldest */
    HM_EACH(counts, HM_COUNT(counts), count) {
        struct pair pair;
        HM_LOCAL(hm_buf, json);
        HM_LOCAL(hm_buf, why);
        begin_pair(&pair);
        assert_false(pull(&pair, NULL));
        struct hm_store_change change = {.what = HM_STORE_DELETE, .key = hm_bytes_of_text("old")};
        struct hm_store_write write = {.changes = &change, .changes_count = 1};
        for (uint32_t i = 0; i < *count; i++) {
            assert_int_equal(hm_store_replica_write(&pair.replicas[0], pair.now_ms, &write, &why),
                             HM_OK);
        }
        hm_buf_printf(&json, "{\"a\":\"%*s\"}", 200000, "");
        patch(&pair, 0, hm_buf_text(&json));
        pair.now_ms += 50;
        change_row(&pair, 1, &change);
        pair.replicas[1].vector.stable = HM_STORE_TIME(pair.now_ms);
        assert_int_equal(deliver_push(&pair), HM_CONFLICT);
        end_pair(&pair);
    }
}

static int count_step(void *steps)
{
    ++*(unsigned *)steps;
    return 0;
}

TEST(test_a_page_does_not_scan_the_rows_before_its_cursor)
{
    static constexpr unsigned ROWS = 1000;
    struct pair pair;
    HM_LOCAL(hm_buf, answer);
    begin_pair(&pair);
    for (unsigned i = 0; i < ROWS; i++) {
        char key[8];
        snprintf(key, sizeof key, "k%03u", i);
        change_row(&pair, 0,
                   &(struct hm_store_change){.what = HM_STORE_PUT, .key = hm_bytes_of_text(key)});
    }
    struct hm_store_replica *replica = &pair.replicas[0];
    struct hm_store_read read = {.key = hm_bytes_of_text("k"), .after = hm_bytes_of_text("k998")};
    unsigned steps = 0;
    sqlite3_progress_handler(replica->file.db, 1, count_step, &steps);
    assert_int_equal(hm_reader_answer(&replica->file, &replica->vector, &read,
                                      &(struct hm_store_vector){}, (int64_t)pair.now_ms, &answer),
                     HM_OK);
    assert_non_null(strstr(hm_buf_text(&answer), "[{\"key\":\"k999\",\"row\":{}}]"));
    assert_true(steps < ROWS / 10);
    end_pair(&pair);
}
