/* Tests which request headers a login removes. */
#include "ngx_hivemind/routing/headers/forwarded_headers.h"
#include "tests/unit/test.h"

#include <ctype.h>

static bool may_carry_identity(const char *name)
{
    return hm_forwarded_may_carry_identity(hm_bytes_of_text(name));
}

TEST(the_shortcut_for_the_first_letter_covers_every_pattern)
{
    for (const char *const *pattern = hm_forwarded_identity_patterns; *pattern; pattern++) {
        HM_LOCAL(hm_buf, name);
        hm_buf_append_text(&name, *pattern);
        assert_true(hm_forwarded_may_carry_identity(hm_buf_view(&name)));
        HM_EACH(name.data, name.size, byte) {
            *byte = (uint8_t)toupper(*byte);
        }
        assert_true(hm_forwarded_may_carry_identity(hm_buf_view(&name)));
    }
    assert_false(may_carry_identity(""));
    assert_false(may_carry_identity("Referer"));
    assert_false(may_carry_identity("User-Agent"));
}

TEST(every_byte_except_letters_and_digits_is_a_hyphen)
{
    for (int byte = 1; byte <= UINT8_MAX; byte++) {
        char name[] = "X-User";
        name[1] = (char)byte;
        assert_int_equal(may_carry_identity(name), byte > 0x7f || !isalnum(byte));
    }
}
