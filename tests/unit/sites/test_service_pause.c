/* The texts of a pause, from the user's input to the record. */
#include "core/sites/service_pause.h"
#include "core/wire/feature.h"
#include "tests/unit/test.h"

#define RIGHT_TO_LEFT_MARK "\xe2\x80\x8f"

/* Expects the value of the record, or a refusal if `expected` is nullptr. */
static void expect_record(const char *except, const char *message, uint32_t feature,
                          const char *expected)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, why);
    HM_LOCAL(hm_buf, value);
    struct hm_pause pause = {1, hm_bytes_of_text(except), hm_bytes_of_text(message)};
    hm_pause_clean(&pause, &arena);
    assert_int_equal(hm_pause_is_valid(&pause, &why), expected != nullptr);
    if (expected) {
        hm_pause_fit_feature(&pause, feature, &arena);
        hm_pause_write(&pause, &value);
        assert_string_equal(hm_buf_text(&value), expected);
        assert_int_equal(hm_pause_read(hm_buf_view(&value)).end_ms, 1);
    }
}

TEST(a_list_of_networks_may_have_white_space)
{
    static const char *const lists[] = {
        "10.0.0.1, private",      " 10.0.0.1 ,\tprivate,\r\n",
        "10.0.0.1 private",       "10.0.0.1\r\nprivate\r",
        "10.0.0.1,\u00a0private", "\ufeff10.0.0.1,,private" RIGHT_TO_LEFT_MARK};
    HM_EACH(lists, HM_COUNT(lists), list) {
        expect_record(*list, "", HM_FEATURE_3_0, "1 10.0.0.1,private ");
    }
    expect_record("10.0.0.0 /8", "", HM_FEATURE_3_0, nullptr);
    expect_record("10.0.0.1 - 10.0.0.9", "", HM_FEATURE_3_0, nullptr);
    expect_record("10.0.0.1 0.0.0.0/0", "", HM_FEATURE_3_0, nullptr);
}

TEST(a_message_loses_only_what_surrounds_the_text)
{
    static const char *const messages[] = {"Back\u00a0at noon\r", "\ufeffBack\u00a0at\tnoon\r\n",
                                           "\n Back\u00a0at noon\u00a0\n\n",
                                           "Back\u00a0at \xe2\x81\xa8noon\xe2\x81\xa9"};
    HM_EACH(messages, HM_COUNT(messages), message) {
        expect_record("", *message, HM_FEATURE_3_0, "1 - Back\u00a0at noon");
    }
    static const char *const refused[] = {"a\r\nb", "a\x1b[2J", "caf\xe9",
                                          "\xe2\x80\xaenoon\xe2\x80\xac",
                                          "\xc3" RIGHT_TO_LEFT_MARK "\xa9"};
    HM_EACH(refused, HM_COUNT(refused), message) {
        expect_record("", *message, HM_FEATURE_3_1, nullptr);
    }
}

TEST(direction_marks_are_stored_only_if_every_node_accepts_them)
{
    expect_record("", "\u05d0!" RIGHT_TO_LEFT_MARK, HM_FEATURE_3_1,
                  "1 - \u05d0!" RIGHT_TO_LEFT_MARK);
    expect_record("", "\u05d0!" RIGHT_TO_LEFT_MARK, HM_FEATURE_3_0, "1 - \u05d0!");
}
