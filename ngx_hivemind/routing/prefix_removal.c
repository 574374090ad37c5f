#include "ngx_hivemind/routing/prefix_removal.h"

#include "core/base/percent_encoding.h"

#include <hivemind/base.h>

#include <ctype.h>
#include <string.h>
#include <strings.h>

#define HEADER "X-Forwarded-Prefix:"

/* Consumes the first character of `path` if it is `expected`, literally or as %XX. */
static bool consume_character(struct hm_bytes *path, uint8_t expected)
{
    const uint8_t *text = path->data;
    int decoded = hm_percent_decode(text, path->size);
    size_t size = decoded >= 0 ? 3 : 1;
    if (path->size == 0 || expected != (decoded >= 0 ? decoded : text[0])) {
        return false;
    }
    *path = (struct hm_bytes){text + size, path->size - size};
    return true;
}

static bool consume_slashes(struct hm_bytes *path)
{
    bool found = false;
    while (consume_character(path, '/')) {
        found = true;
    }
    return found;
}

/* Consumes the prefix and the slashes after it. Returns false if the prefix does not match whole
 * segments. */
static bool consume_prefix(struct hm_bytes *path, struct hm_bytes prefix)
{
    HM_EACH(prefix.data, prefix.size, character) {
        if (!(*character == '/' ? consume_slashes(path) : consume_character(path, *character))) {
            return false;
        }
    }
    return consume_slashes(path) || path->size == 0 || memchr(" ?#", path->data[0], 3);
}

bool hm_path_remove_prefix(struct hm_bytes path, struct hm_bytes prefix, uint8_t *buffer,
                           struct hm_bytes *out)
{
    if (!consume_prefix(&path, prefix)) {
        return false;
    }
    buffer[0] = '/';
    memcpy(buffer + 1, path.data, path.size);
    *out = (struct hm_bytes){buffer, path.size + 1};
    return true;
}

bool hm_path_has_extra_slash(struct hm_bytes path)
{
    return consume_character(&path, '/') && consume_character(&path, '/');
}

static void put_header(struct hm_bytes prefix, struct hm_buf *out)
{
    static const char literal[] = "/-._~!$&'()+=:@";
    hm_buf_append_text(out, HEADER " ");
    HM_EACH(prefix.data, prefix.size, byte) {
        bool is_literal =
            *byte < 0x80 && (isalnum(*byte) || memchr(literal, *byte, sizeof literal - 1));
        hm_buf_printf(out, is_literal ? "%c" : "%%%02X", *byte);
    }
    hm_buf_append_text(out, "\r\n");
}

/* Consumes and returns the first line, including its line break. */
static struct hm_bytes consume_line(struct hm_bytes *text)
{
    const uint8_t *end = memchr(text->data, '\n', text->size);
    struct hm_bytes line = {text->data, end ? (size_t)(end + 1 - text->data) : text->size};
    *text = (struct hm_bytes){text->data + line.size, text->size - line.size};
    return line;
}

bool hm_request_remove_prefix(struct hm_bytes head, struct hm_bytes prefix, struct hm_buf *out)
{
    struct hm_bytes request_line = consume_line(&head);
    const uint8_t *space = memchr(request_line.data, ' ', request_line.size);
    if (!space) {
        return false;
    }
    size_t method_size = (size_t)(space + 1 - request_line.data);
    struct hm_bytes rest = {space + 1, request_line.size - method_size};
    if (!consume_prefix(&rest, prefix) || rest.size == 0) {
        return false;
    }
    hm_buf_append(out, request_line.data, method_size);
    hm_put_u8(out, '/');
    hm_buf_append(out, rest.data, rest.size);
    if (prefix.size == 0) {
        hm_buf_append(out, head.data, head.size);
        return true;
    }
    put_header(prefix, out);
    while (head.size && head.data[0] != '\r') { /* a body from `proxy_set_body` may follow */
        struct hm_bytes line = consume_line(&head);
        if (line.size < strlen(HEADER) ||
            strncasecmp((const char *)line.data, HEADER, strlen(HEADER)) != 0) {
            hm_buf_append(out, line.data, line.size);
        }
    }
    hm_buf_append(out, head.data, head.size);
    return true;
}
