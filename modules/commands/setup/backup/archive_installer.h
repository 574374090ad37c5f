/* Writes the members of a machine's archive, as root. No function follows a link below the given
 * directory, because an earlier member may have given a directory to another user. */
#pragma once

#include "modules/commands/setup/backup/machine_archive.h"

/* Writes `member` to `relative`, a valid path below `directory`, or empty for the directory itself.
 * Missing directories are created. An owner that this machine lacks becomes root. Returns
 * HM_EXISTS if the path exists; an existing file stays unchanged, and an existing directory only
 * loses the access of other users that the member denies. Returns other errors with a message in
 * `error`. */
[[nodiscard]] enum hm_status hm_archive_install(const struct hm_machine_member *member,
                                                const char *directory, const char *relative,
                                                struct hm_buf *error);

/* Replaces `directory` with a directory that only root can read, and writes all members there,
 * with their complete paths. On failure, `error` has a message. */
[[nodiscard]] enum hm_status hm_archive_unpack(const struct hm_machine_archive *archive,
                                               const char *directory, struct hm_buf *error);
