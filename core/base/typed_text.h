/* Removes what keyboards, editors and clipboards add to a text in an argument or a request. The
 * functions append to `out`, and copy invalid bytes, so the result still needs validation. */
#pragma once

#include "core/base/bytes.h"

/* Appends a line for display. Omits the white space and line ends around the text, byte order marks
 * and bidirectional embeddings and isolates, and replaces each tab with a space. */
void hm_typed_text_clean_line(struct hm_bytes text, struct hm_buf *out);
/* Appends the items of a list, separated by single commas. In `text`, any white space also
 * separates items. Omits empty items and invisible characters. */
void hm_typed_text_clean_list(struct hm_bytes text, struct hm_buf *out);
/* Appends the text without left-to-right, right-to-left and Arabic letter marks. */
void hm_typed_text_omit_direction_marks(struct hm_bytes text, struct hm_buf *out);
