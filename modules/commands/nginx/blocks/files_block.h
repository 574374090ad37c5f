/* The guarded block of `announce --files`. block_kinds.h describes the functions. */
#pragma once

#include "core/base/bytes.h"
#include "core/service/block_definition.h"

void hm_files_block_write(const struct hm_block_definition *block, struct hm_buf *server,
                          struct hm_buf *readiness);
/* Returns true if the block serves nothing at or below `path`, which begins with a slash. */
[[nodiscard]] bool hm_files_block_hides(const char *path);
[[nodiscard]] bool hm_files_block_lacks_files(const struct hm_block_definition *block,
                                              struct hm_buf *why);
void hm_files_block_describe_unready(const struct hm_block_definition *block, const char *user,
                                     struct hm_buf *why);
/* Names the first symbolic link below the directory, because nginx does not follow such links. */
void hm_files_block_warn_of_links(const struct hm_block_definition *block);
