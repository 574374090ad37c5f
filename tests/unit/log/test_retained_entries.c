/* Tests the retained entries of a log against a list of all entries. */
#include "core/base/memory.h"
#include "core/base/random.h"
#include "core/log/retained_entries.h"
#include "tests/unit/test.h"

#include <malloc.h>
#include <stdio.h>
#include <string.h>

#define ENTRIES_MAX 3000u
#define SESSIONS    3u
#define DATA_MAX    (40u << 10)

/* Entry i has Raft index 2 * i. Entries below `base` are no longer in Raft's log. */
struct model {
    struct hm_random random;
    struct hm_retained_entries retained;
    struct hm_log_item items[ENTRIES_MAX + 1]; /* by index; data is owned */
    uint64_t last;
    uint64_t base;
    struct hm_buf body;
};

static bool body_of(void *context, uint64_t raft_index, struct hm_bytes *out)
{
    struct model *model = context;
    uint64_t index = raft_index / 2;
    if (raft_index <= model->base || index > model->last) {
        return false;
    }
    const struct hm_log_item *item = &model->items[index];
    hm_buf_clear(&model->body);
    hm_message_encode(&model->body, &(struct hm_message){.kind = HM_MSG_log_request,
                                                         .log_request = {.session = item->session,
                                                                         .seq = item->seq,
                                                                         .time_ms = item->time_ms,
                                                                         .request = item->data}});
    *out = hm_buf_view(&model->body);
    return true;
}

static void add(struct model *model)
{
    static uint8_t data[DATA_MAX];
    uint64_t large = hm_random_below(&model->random, 50) == 0 ? DATA_MAX : 300;
    size_t size = (size_t)hm_random_below(&model->random, large);
    memset(data, (int)model->last, size);
    struct hm_log_item *item = &model->items[++model->last];
    *item = (struct hm_log_item){.index = model->last,
                                 .time_ms = model->items[model->last - 1].time_ms +
                                            hm_random_below(&model->random, 1000),
                                 .seq = hm_random_below(&model->random, 20),
                                 .data = hm_bytes_copy((struct hm_bytes){data, size})};
    item->session.bytes[5] = (uint8_t)hm_random_below(&model->random, SESSIONS);
    hm_retained_add(&model->retained,
                    &(struct hm_log_entry){.index = item->index,
                                           .time_ms = item->time_ms,
                                           .session = item->session,
                                           .seq = item->seq,
                                           .request = item->data},
                    2 * item->index);
}

static void pack(struct model *model)
{
    uint64_t index =
        model->base + hm_random_below(&model->random, 2 * model->last + 2 - model->base);
    hm_retained_pack(&model->retained, index);
    model->base = index;
}

static uint64_t oldest_of(const struct model *model)
{
    uint64_t index = model->last + 1;
    uint64_t bytes = 0;
    while (index > 1 && model->last + 1 - index < model->retained.keep.entries) {
        bytes += model->items[index - 1].data.size;
        if (bytes > model->retained.keep.bytes && index <= model->last) {
            break;
        }
        index--;
    }
    return index;
}

static void assert_retained(const struct model *model, uint64_t oldest)
{
    struct hm_log_item item;
    assert_int_equal(hm_retained_count(&model->retained), model->last + 1 - oldest);
    assert_false(hm_retained_find(&model->retained, oldest - 1, &item));
    assert_false(hm_retained_find(&model->retained, model->last + 1, &item));
    for (uint64_t index = oldest; index <= model->last; index++) {
        const struct hm_log_item *expected = &model->items[index];
        assert_true(hm_retained_find(&model->retained, index, &item));
        assert_int_equal(item.index, index);
        assert_int_equal(item.time_ms, expected->time_ms);
        assert_int_equal(item.seq, expected->seq);
        assert_true(hm_id_equal(&item.session, &expected->session));
        assert_true(hm_bytes_equal(item.data, expected->data));
    }
}

static void assert_written(const struct model *model, uint64_t oldest)
{
    struct hm_id session = {{0}};
    for (uint8_t number = 0; number < SESSIONS; number++) {
        session.bytes[5] = number;
        for (uint64_t seq = 0; seq < 21; seq++) {
            uint64_t index = model->last;
            while (index >= oldest && !(model->items[index].seq == seq &&
                                        hm_id_equal(&model->items[index].session, &session))) {
                index--;
            }
            assert_int_equal(hm_retained_written(&model->retained, &session, seq),
                             index >= oldest ? index : 0);
        }
    }
}

static void free_model(struct model *model)
{
    hm_retained_entries_fini(&model->retained);
    for (uint64_t i = 1; i <= model->last; i++) {
        hm_bytes_free(model->items[i].data);
    }
    hm_buf_fini(&model->body);
    hm_free(model);
}

static void run(uint64_t seed, bool has_log)
{
    struct model *model = hm_alloc(1, sizeof *model);
    hm_random_init(&model->random, seed);
    model->retained.body = has_log ? body_of : NULL;
    model->retained.context = model;
    hm_retained_limit(&model->retained,
                      (struct hm_log_retention){(uint32_t)hm_random_below(&model->random, 1500) + 1,
                                                (uint32_t)hm_random_below(&model->random, 400000)});
    while (model->last < ENTRIES_MAX) {
        add(model);
        if (hm_random_below(&model->random, 40) == 0) {
            pack(model);
        }
        if (hm_random_below(&model->random, 300) == 0) {
            uint64_t oldest = oldest_of(model);
            assert_retained(model, oldest);
            assert_written(model, oldest);
        }
    }
    hm_retained_limit(&model->retained, (struct hm_log_retention){3, 1000000});
    assert_retained(model, oldest_of(model));
    free_model(model);
}

TEST(test_packed_entries_equal_the_added_entries)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        run(seed, seed % 4 != 0);
    }
}

/* The memory that the index used while Raft's log was long is released when the log shrinks. */
TEST(test_the_index_releases_unused_memory)
{
    struct model *model = hm_alloc(1, sizeof *model);
    model->retained.body = body_of;
    model->retained.context = model;
    hm_retained_limit(&model->retained, (struct hm_log_retention){ENTRIES_MAX, HM_KEEP_BYTES_MAX});
    for (size_t i = 0; i < ENTRIES_MAX; i++) {
        add(model);
    }
    size_t peak_size = malloc_usable_size(model->retained.locations);
    hm_retained_pack(&model->retained, 2 * ENTRIES_MAX - 20);
    assert_int_equal(model->retained.location_count, 10);
    assert_true(malloc_usable_size(model->retained.locations) < peak_size / 2);
    assert_retained(model, 1);
    free_model(model);
}
