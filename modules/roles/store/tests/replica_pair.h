/* Two replicas of a dataset, each with an in-memory file, whose pushes a test delivers. */
#pragma once

#include "modules/roles/store/replica.h"
#include "modules/roles/store/row_reader.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

#define START_MS UINT64_C(1800000000000)

struct pair {
    struct hm_store_replica replicas[2];
    sqlite3 *anchors[2]; /* keep the files in memory */
    struct hm_buf pushes[2];
    uint64_t now_ms;
};

static inline void begin_pair(struct pair *pair)
{
    struct hm_dataset_replica listed[2] = {{.number = 0}, {.number = 1}};
    struct hm_dataset dataset = {.replicas = listed, .replicas_count = 2};
    *pair = (struct pair){.now_ms = START_MS};
    for (uint8_t i = 0; i < 2; i++) {
        char name[32];
        snprintf(name, sizeof name, "file:/pair%u?vfs=memdb", i);
        assert_int_equal(
            sqlite3_open_v2(name, &pair->anchors[i],
                            SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_URI, NULL),
            SQLITE_OK);
        assert_int_equal(hm_store_replica_open(&pair->replicas[i], name, 1, i, 0, pair->now_ms + i),
                         HM_OK);
        pair->replicas[i].skips_backup = true;
        hm_store_replica_set_list(&pair->replicas[i], 1, &dataset, pair->now_ms);
        assert_int_equal(hm_store_replica_commit(&pair->replicas[i], pair->now_ms), HM_OK);
    }
}

static inline void end_pair(struct pair *pair)
{
    for (size_t i = 0; i < 2; i++) {
        hm_store_replica_close(&pair->replicas[i]);
        sqlite3_close(pair->anchors[i]);
        hm_buf_fini(&pair->pushes[i]);
    }
}

/* Performs a client write at replica `i`. The resulting push is held until `exchange`. */
static inline void change_row(struct pair *pair, size_t i, const struct hm_store_change *change)
{
    struct hm_buf why = {0};
    struct hm_store_write write = {.changes = (struct hm_store_change *)change, .changes_count = 1};
    enum hm_status status = hm_store_replica_write(&pair->replicas[i], pair->now_ms, &write, &why);
    if (status != HM_OK) {
        fail_msg("%.*s", HM_TEXT(hm_buf_view(&why)));
    }
    hm_store_replica_push(&pair->replicas[i], &pair->pushes[i]);
    assert_int_equal(hm_store_replica_commit(&pair->replicas[i], pair->now_ms), HM_OK);
}

static inline void patch(struct pair *pair, size_t i, const char *json)
{
    change_row(pair, i,
               &(struct hm_store_change){.what = HM_STORE_PATCH,
                                         .key = hm_bytes_of_text("row"),
                                         .row = hm_bytes_of_text(json)});
}

static inline void take_pushes(struct pair *pair, size_t from)
{
    struct hm_store_replica *replica = &pair->replicas[1 - from];
    struct hm_arena arena = {0};
    struct hm_store_message message;
    struct hm_reader in = hm_reader_of(hm_buf_view(&pair->pushes[from]));
    while (in.at < in.end) {
        assert_int_equal(hm_store_decode_next(&in, &arena, &message), HM_OK);
        assert_int_equal(hm_store_replica_apply_push(replica, pair->now_ms, &message.store_push),
                         HM_OK);
    }
    hm_store_replica_push(replica, &pair->pushes[1 - from]);
    assert_int_equal(hm_store_replica_commit(replica, pair->now_ms), HM_OK);
    hm_buf_clear(&pair->pushes[from]);
    hm_arena_fini(&arena);
}

static inline void exchange(struct pair *pair)
{
    for (size_t i = 0; i < 2 || pair->pushes[i % 2].size; i++) { /* a push may cause a new write */
        take_pushes(pair, i % 2);
    }
}

/* Checks that both replicas have `row`, or no row if it is NULL. */
static inline void expect_row(struct pair *pair, const char *row)
{
    for (size_t i = 0; i < 2; i++) {
        struct hm_buf answer = {0};
        struct hm_store_replica *replica = &pair->replicas[i];
        struct hm_store_read read = {.single = true, .key = hm_bytes_of_text("row")};
        enum hm_status status =
            hm_reader_answer(&replica->file, &replica->vector, &read, &(struct hm_store_vector){0},
                             (int64_t)pair->now_ms, &answer);
        assert_int_equal(status, row ? HM_OK : HM_NOT_FOUND);
        if (row && !strstr(hm_buf_text(&answer), row)) {
            fail_msg("replica %zu has %s, not %s", i, hm_buf_text(&answer), row);
        }
        hm_buf_fini(&answer);
    }
    assert_int_equal(pair->replicas[0].vector.sum, pair->replicas[1].vector.sum);
}
