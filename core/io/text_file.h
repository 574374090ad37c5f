/* Reads small files whole, such as those of /proc, to be split into lines and words. */
#pragma once

#include "core/base/words.h"

#define HM_TEXT_FILE_BYTES_MAX (1u << 20)

/* Appends the content of a file, at most HM_TEXT_FILE_BYTES_MAX. False, with errno: it cannot be
 * read. */
bool hm_text_read(const char *path, struct hm_buf *out);
/* The same for a file in a directory that may belong to another user: no link is followed. */
bool hm_text_read_in(const char *directory, const char *file, struct hm_buf *out);
/* The same in a directory that is open. */
bool hm_text_read_at(int directory, const char *file, struct hm_buf *out);
/* The same for /proc/PID/FILE. */
bool hm_text_read_proc(int pid, const char *file, struct hm_buf *out);
/* The same for up to a little more than `most` bytes. From a pipe it takes all that comes; one that
 * nobody writes to is empty, instead of keeping the caller. */
bool hm_text_read_large(const char *path, size_t most, struct hm_buf *out);
