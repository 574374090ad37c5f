#include "core/base/secrets.h"

#include <string.h>

#define SECRET_BYTES_MIN 32u
#define BASE64           "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"

/* Returns true if the text looks like a secret. The heuristic excludes node ids, and paths and
 * long names in lowercase. */
static bool is_secret(const char *text, size_t size)
{
    size_t part = 0; /* length since the last slash */
    bool unbroken = false, digit = false, lower = false, upper = false;
    for (size_t i = 0; i < size; i++) {
        part = text[i] == '/' ? 0 : part + 1;
        unbroken = unbroken || part >= SECRET_BYTES_MIN;
        digit = digit || (text[i] >= '0' && text[i] <= '9');
        lower = lower || (text[i] >= 'a' && text[i] <= 'z');
        upper = upper || (text[i] >= 'A' && text[i] <= 'Z');
    }
    bool is_id = size == HM_ID_TEXT_BYTES - 1 && strspn(text, "0123456789abcdef") >= size;
    return size >= SECRET_BYTES_MIN && !is_id && unbroken + digit + (lower && upper) >= 2;
}

void hm_hide_secrets(struct hm_buf *out, const char *text)
{
    while (*text) {
        size_t size = strspn(text, BASE64);
        if (is_secret(text, size)) {
            hm_buf_append_text(out, "(hidden)");
        } else {
            size = hm_max(size, 1u);
            hm_buf_append(out, text, size);
        }
        text += size;
    }
}
