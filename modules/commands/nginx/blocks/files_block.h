/* The guarded block of `announce --files`. block_kinds.h describes the functions. */
#pragma once

#include "core/base/bytes.h"
#include "modules/lib/client/block_hooks.h"

[[nodiscard]] bool hm_files_block_write(const struct hm_block_request *request,
                                        struct hm_buf *server, struct hm_buf *readiness);
/* Returns true if the block serves nothing at or below `path`, which begins with a slash. */
[[nodiscard]] bool hm_files_block_hides(const char *path);
void hm_files_block_report_unready(const struct hm_block_request *request, const char *user);
/* Names the first symbolic link below the directory, because nginx does not follow such links. */
void hm_files_block_warn_of_links(const struct hm_block_request *request);
