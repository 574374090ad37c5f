/* Quotes text for the shell. */
#pragma once

#include "core/base/bytes.h"

#include <stdarg.h>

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
