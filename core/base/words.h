/* Splits text into lines and words. */
#pragma once

#include "core/base/bytes.h"

#include <stdarg.h>

/* Removes the next line from `rest`; `line` is without its newline. False when none is left. */
bool hm_text_line(struct hm_bytes *rest, struct hm_bytes *line);
/* Removes the next word from `line`. Words are separated by spaces and tabs. Empty: none is
 * left. */
struct hm_bytes hm_text_word(struct hm_bytes *line);
/* The same, as a name. False: none is left, or it is too long. */
bool hm_text_name(struct hm_bytes *line, struct hm_name *out);
bool hm_text_is(struct hm_bytes text, const char *what);
/* Is a domain name that of the zone, or below it? Both in lower case, without a final dot; nothing
 * is within an empty zone. */
bool hm_text_is_within(struct hm_bytes domain, struct hm_bytes zone);
/* Copies text into `size` bytes, with a 0 byte at the end. False, and `out` is empty: too long. */
bool hm_text_copy(struct hm_bytes text, char *out, size_t size);
/* Does a shell take it as one word, as it stands? */
bool hm_text_is_word(const char *text);
/* Appends a word as a shell takes it, in quotes if it needs them. */
void hm_text_put_word(struct hm_buf *out, const char *word);
/* The beginning of a sentence that anybody may have written, without advice that people could run:
 * it ends before the first clause that names this program or has a character of shells. */
struct hm_bytes hm_text_before_commands(struct hm_bytes text);
/* Appends a command for people to paste, by a format of printf. Each %s stays one word for the
 * shell, whatever it has, also between single quotes of the format; one that follows "# " is the
 * text of a comment. Control characters become question marks. */
void hm_text_put_command(struct hm_buf *out, const char *format, va_list arguments);
/* Appends a sentence, and behind the first "; " of the format such a command. No argument can begin
 * the command: in the sentence its semicolons become commas. */
void hm_text_put_finding(struct hm_buf *out, const char *format, va_list arguments);
