/* Plain text: UTF-8 without control characters, which is safe to show on a terminal and in logs. */
#pragma once

#include "core/base/bytes.h"

/* Is it UTF-8 (RFC 3629: the shortest forms, no surrogates, up to U+10FFFF) without control
 * characters (C0, DEL, C1)? Empty text is. */
bool hm_utf8_is_plain(struct hm_bytes text);

/* The same, and without characters that change the order in which others are shown: a line could
 * say something else than it has. Logs keep such names, so hm_utf8_is_plain takes them. */
bool hm_utf8_is_shown(struct hm_bytes text);

/* Size in bytes of the first character of `text`, which is not empty; 0: it is not to be shown. */
size_t hm_utf8_shown_size(struct hm_bytes text);

/* Replaces each byte that is not to be shown by a question mark. */
void hm_utf8_make_plain(void *text, size_t size);

/* Appends JSON text, which is valid UTF-8, with an escape for each character above 0x7e that is not
 * to be shown. Such characters stand only in strings, so the value stays the same. */
void hm_utf8_show_json(struct hm_buf *out, struct hm_bytes json);

/* Appends a JSON string (RFC 8259, section 7). Bytes above 0x7e become U+FFFD: names are ASCII. */
void hm_utf8_put_json(struct hm_buf *out, const void *text, size_t size);
