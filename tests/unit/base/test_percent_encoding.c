/* Tests the decoder of %XX sequences. */
#include "core/base/percent_encoding.h"
#include "tests/unit/test.h"

#include <stdio.h>

TEST(decodes_every_byte_in_both_cases)
{
    for (int byte = 0; byte <= UINT8_MAX; byte++) {
        char text[8];
        snprintf(text, sizeof text, "%%%02x%%%02X", byte, byte);
        assert_int_equal(hm_percent_decode(text, 6), byte);
        assert_int_equal(hm_percent_decode(text + 3, 3), byte);
    }
}

TEST(refuses_other_text)
{
    assert_int_equal(hm_percent_decode("%41", 2), -1);
    assert_int_equal(hm_percent_decode(nullptr, 0), -1);
    assert_int_equal(hm_percent_decode("x41", 3), -1);
    assert_int_equal(hm_percent_decode("%4g", 3), -1);
    assert_int_equal(hm_percent_decode("%g4", 3), -1);
    assert_int_equal(hm_percent_decode("%+4", 3), -1);
    assert_int_equal(hm_percent_decode("%\xff\xff", 3), -1);
}
