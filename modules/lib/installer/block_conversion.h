/* The command that replaces an nginx block of release 3.0, which has no definition in a file. */
#pragma once

#include "modules/lib/definitions/service_entries.h"

/* Appends the `hivemind announce` command, quoted for the shell and without a newline. `path` is
 * the absolute path of the block's file, which only root can write. `entries` provide the service's
 * check command, if there is one. */
void hm_block_write_conversion(const struct hm_service *service, const char *path,
                               const struct hm_service_entries *entries, struct hm_buf *out);
