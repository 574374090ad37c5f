#include "ngx_hivemind/routing/headers/cookie_header.h"

#include <stdlib.h>
#include <string.h>

/* Parses `pair` if it consists of `name`, an equals sign and a valid value. */
static bool parse_cookie(struct hm_bytes pair, struct hm_bytes name, uint64_t *value)
{
    char digits[HM_STICKY_DIGITS + 1] = "";
    if (pair.size != name.size + 1 + HM_STICKY_DIGITS || !hm_bytes_has_prefix(pair, name) ||
        pair.data[name.size] != '=') {
        return false;
    }
    memcpy(digits, pair.data + name.size + 1, HM_STICKY_DIGITS);
    if (strspn(digits, "0123456789abcdef") != HM_STICKY_DIGITS) {
        return false;
    }
    *value = strtoull(digits, NULL, 16);
    return true;
}

size_t hm_cookie_header_read(struct hm_bytes header, struct hm_bytes name, uint64_t *values,
                             size_t count_max)
{
    size_t end = header.size;
    size_t count = 0;
    while (end > 0 && count < count_max) {
        size_t start = end;
        while (start > 0 && header.data[start - 1] != ' ' && header.data[start - 1] != ';') {
            start--;
        }
        if (parse_cookie((struct hm_bytes){header.data + start, end - start}, name,
                         &values[count])) {
            count++;
        }
        end = start > 0 ? start - 1 : 0;
    }
    return count;
}
