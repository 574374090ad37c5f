#include "core/service/connection_counts.h"

#include <stdlib.h>

void hm_connection_count_write(const struct hm_connection_count *count, struct hm_buf *out)
{
    hm_buf_printf(out, "%s %s %u\n", count->is_udp ? "udp" : "tcp", HM_ADDR_TEXT(&count->addr),
                  count->count);
}

bool hm_connection_count_read(struct hm_bytes *text, struct hm_connection_count *out)
{
    struct hm_bytes rest = *text;
    struct hm_bytes line;
    if (!hm_text_line(&rest, &line)) {
        return false;
    }
    const struct hm_bytes protocol = hm_text_word(&line);
    struct hm_connection_count result = {.is_udp = hm_text_is(protocol, "udp")};
    char address[HM_ADDR_TEXT_BYTES];
    struct hm_name number;
    if (!(result.is_udp || hm_text_is(protocol, "tcp")) ||
        !hm_text_copy(hm_text_word(&line), address, sizeof address) ||
        !hm_addr_parse(address, 0, &result.addr) || !hm_text_name(&line, &number)) {
        return false;
    }
    char *end;
    const unsigned long long count = strtoull(number.text, &end, 10);
    if (*end || count > UINT32_MAX) {
        return false;
    }
    result.count = (uint32_t)count;
    *out = result;
    *text = rest;
    return true;
}
