/* Splits text into lines and words, and quotes text for the shell. */
#pragma once

#include "core/base/bytes.h"

#include <stdarg.h>

/* Consumes the next line of `rest` and stores it, without the newline, in `line`. Returns false
 * at the end. */
bool hm_text_line(struct hm_bytes *rest, struct hm_bytes *line);
/* Consumes and returns the next word of `line`, or an empty view at the end. Words are separated
 * by spaces and tabs. */
struct hm_bytes hm_text_word(struct hm_bytes *line);
/* Like hm_text_word, but stores a name. Returns false if there is no word or the word is too
 * long. */
bool hm_text_name(struct hm_bytes *line, struct hm_name *out);
bool hm_text_is(struct hm_bytes text, const char *what);
/* Returns true if `domain` equals `zone` or is a subdomain of it. Both must be lowercase,
 * without a trailing dot. An empty zone matches nothing. */
bool hm_text_is_within(struct hm_bytes domain, struct hm_bytes zone);
/* Copies text into a buffer of `size` bytes, with a terminating NUL. Returns false, and leaves
 * `out` empty, if the text is too long. */
bool hm_text_copy(struct hm_bytes text, char *out, size_t size);
/* Returns true if a shell reads the text as one literal word without quoting. */
bool hm_text_is_word(const char *text);
/* Appends one shell word, quoted if necessary. */
void hm_text_put_word(struct hm_buf *out, const char *word);
/* Truncates an untrusted message so that it cannot suggest a command to run. The result ends
 * before the first clause that contains "hivemind " or a shell metacharacter. */
struct hm_bytes hm_text_before_commands(struct hm_bytes text);
/* Appends a printf-formatted command for the user to paste into a shell. Each %s is escaped as
 * one shell word, also between single quotes in the format. A %s that follows "# " is comment
 * text. Control characters become question marks. */
void hm_text_put_command(struct hm_buf *out, const char *format, va_list arguments);
/* Appends a sentence followed by a command, which starts after the first "; " in the format and
 * is escaped as in hm_text_put_command. In the sentence, semicolons in arguments become commas,
 * so that an argument cannot inject a command. */
void hm_text_put_finding(struct hm_buf *out, const char *format, va_list arguments);
