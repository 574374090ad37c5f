/* Reads the regular files and directories of a tar archive in GNU format, and refuses every other
 * member. The input is untrusted. No I/O. */
#pragma once

#include "core/base/bytes.h"
#include "core/base/status.h"

struct hm_tar_member {
    /* As in the archive, without the final slash of a directory. Not validated. */
    struct hm_bytes name;
    struct hm_bytes user; /* names of the owners; may be empty */
    struct hm_bytes group;
    struct hm_bytes content; /* empty for a directory */
    uint16_t mode;           /* only the bits 0777 */
    bool is_directory;
};

/* Consumes the next member of `rest`. `out` points into the archive. Returns HM_NOT_FOUND at the
 * end of the archive, or HM_BAD_BYTES with a static clause in `cause`. */
[[nodiscard]] enum hm_status hm_tar_read_member(struct hm_reader *rest, struct hm_tar_member *out,
                                                const char **cause);
