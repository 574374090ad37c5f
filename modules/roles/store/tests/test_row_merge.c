/* Tests dataset rows. Most rows are parsed without jansson, so both parsers must agree on every
 * input. */
#include "core/base/memory.h"
#include "core/base/random.h"
#include "modules/roles/store/list_order.h"
#include "modules/roles/store/row_merge.h"
#include "tests/unit/test.h"

#define TEXTS 50000u

static enum hm_status read_text(const struct hm_buf *text, struct hm_arena *arena,
                                struct hm_store_row *row)
{
    struct hm_buf why = {0};
    struct hm_store_change change = {.what = HM_STORE_PUT, .row = hm_buf_view(text)};
    enum hm_status status = hm_row_read_change(&change, 0, arena, row, &why);
    assert_int_equal(status == HM_OK, why.size == 0);
    hm_buf_fini(&why);
    return status;
}

TEST(test_both_row_parsers_agree)
{
    static const char *const parts[] = {"{",     "}",       "\"a\"", "\"b\"", "\"\"", ":",   ":",
                                        ",",     " ",       "0",     "17",    "01",   "1.5", "null",
                                        "\"ü\"", "\"\\n\"", "\"",    "x",     "\x7f", "[1]"};
    struct hm_random random;
    size_t valid = 0;
    hm_random_init(&random, 1);
    for (size_t i = 0; i < TEXTS; i++) {
        struct hm_buf texts[2] = {0};
        struct hm_arena arena = {0};
        struct hm_store_row rows[2];
        uint64_t fields = hm_random_below(&random, 3);
        hm_buf_append_text(&texts[0], "{");
        /* Valid, except for one part in eight. */
        for (uint64_t field = 0; field <= fields; field++) {
            const char *const right[] = {field ? "," : "", "\"a\"", ":", "17"};
            for (size_t k = 0; k < 4; k++) {
                bool is_any = k % 2 || hm_random_chance(&random, 125);
                hm_buf_append_text(&texts[0], is_any
                                                  ? parts[hm_random_below(&random, HM_COUNT(parts))]
                                                  : right[k]);
            }
        }
        hm_buf_append_text(&texts[0], "}");
        hm_buf_printf(&texts[1], "\n%.*s", HM_TEXT(hm_buf_view(&texts[0]))); /* forces jansson */
        enum hm_status status = read_text(&texts[0], &arena, &rows[0]);
        assert_int_equal(status, read_text(&texts[1], &arena, &rows[1]));
        if (status == HM_OK) {
            valid++;
            assert_true(hm_row_is_valid(&rows[0]));
            assert_int_equal(rows[0].cells_count, rows[1].cells_count);
            for (uint32_t k = 0; k < rows[0].cells_count; k++) {
                assert_true(hm_bytes_equal(rows[0].cells[k].name, rows[1].cells[k].name));
                assert_true(hm_bytes_equal(rows[0].cells[k].value, rows[1].cells[k].value));
            }
        }
        hm_buf_fini(&texts[0]);
        hm_buf_fini(&texts[1]);
        hm_arena_fini(&arena);
    }
    assert_true(valid > TEXTS / 100);
}

/* There is always a position between two others. Tests three patterns: inserting after the same
 * row, inserting after the newest row, and randomly moving a few rows. */
TEST(test_a_position_exists_between_any_two)
{
    enum { ROWS = 12, ALWAYS_BEHIND_ONE, ALWAYS_BEHIND_THE_LAST, ANY };
    struct hm_random random;
    hm_random_init(&random, 1);
    for (int way = ALWAYS_BEHIND_ONE; way <= ANY; way++) {
        /* The last entry stays empty, meaning no successor. */
        struct hm_buf positions[ROWS + 1] = {{0}};
        for (size_t i = 0; i < ROWS; i++) {
            struct hm_bytes before = i ? hm_buf_view(&positions[i - 1]) : (struct hm_bytes){0};
            assert_true(hm_list_order_between(before, (struct hm_bytes){0}, &positions[i]));
        }
        for (size_t i = 0; i < 20000; i++) { /* move row `from` to position `to` */
            size_t from = way == ALWAYS_BEHIND_ONE ? ROWS - 2 : 2;
            size_t to = way == ALWAYS_BEHIND_ONE ? 2 : ROWS - 2;
            if (way == ANY) {
                from = hm_random_below(&random, ROWS);
                to = hm_random_below(&random, ROWS);
            }
            struct hm_buf moved = positions[from];
            memmove(&positions[from], &positions[from + 1], (ROWS - 1 - from) * sizeof *positions);
            memmove(&positions[to + 1], &positions[to], (ROWS - 1 - to) * sizeof *positions);
            positions[to] = (struct hm_buf){0};
            struct hm_bytes before = to ? hm_buf_view(&positions[to - 1]) : (struct hm_bytes){0};
            struct hm_bytes next = hm_buf_view(&positions[to + 1]);
            assert_true(hm_list_order_between(before, next, &positions[to]));
            assert_true(hm_bytes_compare(before, hm_buf_view(&positions[to])) < 0);
            assert_true(!next.size || hm_bytes_compare(hm_buf_view(&positions[to]), next) < 0);
            hm_buf_fini(&moved);
        }
        for (size_t i = 0; i < ROWS; i++) {
            hm_buf_fini(&positions[i]);
        }
    }
}
