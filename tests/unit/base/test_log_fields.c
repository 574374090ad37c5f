/* Tests that no argument can add a field to a log line. */
#include "core/base/log_fields.h"
#include "tests/unit/test.h"

#include <string.h>

[[gnu::format(printf, 2, 3)]] static void expect_fields(const char *expected, const char *format,
                                                        ...)
{
    HM_LOCAL(hm_buf, out);
    HM_LOG_FIELDS(&out, format);
    assert_string_equal(hm_buf_text(&out), expected);
}

TEST(a_value_gets_quotes_if_it_needs_them)
{
    static const char *const rows[][2] = {
        {"plain", "k=plain n=1"},       {"", "k= n=1"},
        {"a b", "k=\"a b\" n=1"},       {"a=b", "k=\"a=b\" n=1"},
        {"a\\b", "k=\"a\\\\b\" n=1"},   {"tab\t", "k=\"tab\t\" n=1"},
        {"\xc3\xa4", "k=\xc3\xa4 n=1"}, {"\xff", "k=\"\xff\" n=1"},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        expect_fields((*row)[1], "k=%s n=%d", (*row)[0], 1);
    }
    expect_fields("at=\"my zones.yaml:7\" share=5%", "at=%s:%u share=%u%%", "my zones.yaml", 7u,
                  5u);
}

TEST(an_argument_cannot_end_a_quoted_value)
{
    expect_fields("reason=\"x\\\" level=\\\"error\" n=2", "reason=\"%s\" n=%d", "x\" level=\"error",
                  2);
    expect_fields("why=\"set a=1: C:\\\\\" n=2", "why=\"set a=1: %.*s\" n=%d", 3, "C:\\tmp", 2);
}

TEST(finished_pairs_are_unchanged)
{
    expect_fields("module=host why=\"a \\\"b\\\"\"", "module=%s %s", "host", "why=\"a \\\"b\\\"\"");
}

TEST(a_long_value_is_cut_inside_its_quotes)
{
    char value[2000] = "";
    memset(value, 'x', sizeof value - 1);
    HM_LOCAL(hm_buf, expected);
    hm_buf_printf(&expected, "reason=\"%.800s\" n=3", value);
    expect_fields(hm_buf_text(&expected), "reason=\"%s\" n=%d", value, 3);
}
