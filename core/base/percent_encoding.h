/* Percent-encoding (RFC 3986, section 2.1). Each caller decides what an invalid sequence means, and
 * whether a decoded text is decoded again. */
#pragma once

#include <ctype.h>
#include <stddef.h>
#include <stdint.h>

static inline int hm_percent_parse_digit(uint8_t digit)
{
    return digit <= '9' ? digit - '0' : (digit | 0x20) - 'a' + 10;
}

/* Returns the byte that the first three of the `size` bytes at `text` encode as %XX. Returns -1 if
 * the text does not begin with a percent sign and two hexadecimal digits. */
[[nodiscard]] static inline int hm_percent_decode(const void *text, size_t size)
{
    const uint8_t *escape = text;
    if (size < 3 || escape[0] != '%' || !isxdigit(escape[1]) || !isxdigit(escape[2])) {
        return -1;
    }
    return hm_percent_parse_digit(escape[1]) * 16 + hm_percent_parse_digit(escape[2]);
}
