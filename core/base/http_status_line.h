/* The status line of an HTTP/1 response (RFC 9112, section 4). */
#pragma once

#include "core/base/bytes.h"

#include <ctype.h>
#include <string.h>

/* The size of a status line up to its status code, and of the byte that ends the code. */
constexpr size_t HM_HTTP_STATUS_BYTES = sizeof "HTTP/1.1 200 " - 1;

/* Returns the status code, from 100 to 999, of a response that begins with "HTTP/1.", a digit, one
 * space, three digits, and a space or a line end. Returns 0 for any other text. Reads at most
 * HM_HTTP_STATUS_BYTES. */
[[nodiscard]] static inline uint16_t hm_http_parse_status(struct hm_bytes response)
{
    const uint8_t *line = response.data;
    if (response.size < HM_HTTP_STATUS_BYTES || memcmp(line, "HTTP/1.", 7) != 0 ||
        !isdigit(line[7]) || line[8] != ' ') {
        return 0;
    }
    const uint8_t *code = line + 9;
    bool has_digits = isdigit(code[0]) && isdigit(code[1]) && isdigit(code[2]);
    bool has_end = code[3] == ' ' || code[3] == '\r' || code[3] == '\n';
    if (!has_digits || !has_end || code[0] == '0') {
        return 0;
    }
    return (uint16_t)((code[0] - '0') * 100 + (code[1] - '0') * 10 + (code[2] - '0'));
}
