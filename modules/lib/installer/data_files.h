/* Lets root read and write single files in a node's data directory. The node's user owns that
 * directory, so these functions follow no link that the user may have created. */
#pragma once

#include "core/base/bytes.h"
#include "core/base/status.h"

/* Appends the content of a small file to `out`. Returns false with errno, which is ENOENT if the
 * file or the directory does not exist. */
[[nodiscard]] bool hm_setup_read_data_file(const char *directory, const char *file,
                                           struct hm_buf *out);
/* Replaces a file atomically, and gives it to the directory's owner. On failure, `error` has a
 * message. */
[[nodiscard]] enum hm_status hm_setup_replace_data_file(const char *directory, const char *file,
                                                        struct hm_bytes content,
                                                        struct hm_buf *error);
