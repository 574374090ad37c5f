/* Reads a regular file from a user-supplied path. Pipes and devices are rejected without being
 * opened, because opening could unblock a pipe's writer or arm a watchdog. */
#pragma once

#include "core/base/bytes.h"

#include <sys/stat.h>

/* Appends at most `max_bytes` + 1 bytes of the file and fills `about`. Returns NULL on success, or
 * an error message such as "No such file or directory". */
const char *hm_plain_file_read(const char *path, size_t max_bytes, struct hm_buf *out,
                               struct stat *about);
