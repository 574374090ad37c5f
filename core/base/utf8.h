/* Plain text: UTF-8 without control characters, which is safe to show on a terminal and in logs. */
#pragma once

#include "core/base/bytes.h"

/* Like hm_utf8_is_plain, but also rejects bidirectional control characters, which can make a
 * line display misleadingly. hm_utf8_is_plain accepts them because logs store such names. */
bool hm_utf8_is_printable(struct hm_bytes text);

/* Returns the first code point, or -1 if it is invalid, and sets `size` to its bytes, which are at
 * least 1. `text` must not be empty. */
int32_t hm_utf8_decode(struct hm_bytes text, size_t *size);

/* Returns the size in bytes of the first character, or 0 if it is unsafe to display. `text` must
 * not be empty. */
size_t hm_utf8_printable_size(struct hm_bytes text);

/* Replaces each byte that is unsafe to display with a question mark. */
void hm_utf8_make_plain(void *text, size_t size);

/* Appends JSON, which must be valid UTF-8, and escapes each character above 0x7e that is unsafe
 * to display. Such characters occur only in strings, so the value is unchanged. */
void hm_utf8_show_json(struct hm_buf *out, struct hm_bytes json);
