/* Generated configuration files, which a command may update later. Their first line has a checksum
 * of the rest, so a file that the user has edited is recognised, and left alone. */
#pragma once

#include "core/base/bytes.h"
#include "core/base/status.h"

#include <sys/types.h>

enum hm_generated_file_state {
    HM_GENERATED_MISSING,
    HM_GENERATED_SAME,   /* the content is already as wanted */
    HM_GENERATED_STALE,  /* generated with other content, and not edited since */
    HM_GENERATED_EDITED, /* edited by the user, or not readable */
};

/* Appends a first line with the checksum, which names `command` ("hivemind init"), and `text`,
 * whose comments begin with #. */
void hm_generated_file_seal(const char *command, struct hm_bytes text, struct hm_buf *out);
/* Returns true if `content` has the line with which hm_generated_file_seal names `command`. */
bool hm_generated_file_is_written_by(const char *content, const char *command);
/* Compares a file with the output of hm_generated_file_seal. */
enum hm_generated_file_state hm_generated_file_check(const char *path, struct hm_bytes sealed);
enum hm_generated_file_state hm_generated_file_compare(struct hm_bytes existing,
                                                       struct hm_bytes sealed);

struct hm_file_owner {
    uid_t uid;
    gid_t gid;
    mode_t mode;
};

/* Writes a file atomically and durably; makes its directory (0755). HM_EXISTS: there is one, and
 * `replaces` is false. HM_IO, HM_NO_SPACE, HM_DENIED. On failure a sentence is in `error`, and
 * nothing has changed. */
HM_MUST_USE enum hm_status hm_file_write(const char *path, struct hm_bytes text,
                                         const struct hm_file_owner *owner, bool replaces,
                                         struct hm_buf *error);

/* Writes all of `text` to a descriptor. False: errno says why; a part may have been written. */
bool hm_file_append(int fd, struct hm_bytes text);
/* Syncs the directory of a file, which makes a new name durable. False: errno says why. */
bool hm_file_sync_name(const char *path);
