/* Reads small files completely, such as the files in /proc, for splitting into lines and words. */
#pragma once

#include "core/base/words.h"

#define HM_TEXT_FILE_BYTES_MAX (1u << 20)

/* Appends the content of a file, at most HM_TEXT_FILE_BYTES_MAX. False, with errno: it cannot be
 * read. */
bool hm_text_read(const char *path, struct hm_buf *out);
/* Like hm_text_read, for a file in a directory that another user may own. Follows no symlink. */
bool hm_text_read_in(const char *directory, const char *file, struct hm_buf *out);
/* Like hm_text_read_in, with an open directory. */
bool hm_text_read_at(int directory, const char *file, struct hm_buf *out);
/* Like hm_text_read, for /proc/PID/FILE. */
bool hm_text_read_proc(int pid, const char *file, struct hm_buf *out);
/* Like hm_text_read, but stops shortly after `max_bytes` bytes. A pipe is read to its end; a FIFO
 * without a writer yields no data instead of blocking. */
bool hm_text_read_large(const char *path, size_t max_bytes, struct hm_buf *out);
