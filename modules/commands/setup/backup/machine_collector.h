/* Collects this machine's configuration files for the file `machine` of a backup. */
#pragma once

#include "modules/commands/setup/backup/machine_archive.h"

/* Appends the encrypted file to `out`. The caller provides the address, the announcements and the
 * drains of `payload`. Links are resolved. A file that cannot be saved only causes a warning on
 * standard output. The content never reaches a disk in clear. On failure, `error` has a clause. */
[[nodiscard]] enum hm_status hm_machine_collect(const struct hm_machine_header *header,
                                                struct hm_machine_payload payload,
                                                const struct hm_key *key, struct hm_buf *out,
                                                struct hm_buf *error);
