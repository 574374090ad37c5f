/* The guarded block of `announce --files`. block_kinds.h describes the functions. */
#pragma once

#include "core/base/bytes.h"
#include "core/service/block_definition.h"

void hm_files_block_write(const struct hm_block_definition *block, struct hm_buf *server,
                          struct hm_buf *readiness);
[[nodiscard]] bool hm_files_block_lacks_files(const struct hm_block_definition *block,
                                              struct hm_buf *why);
void hm_files_block_describe_unready(const struct hm_block_definition *block, const char *user,
                                     struct hm_buf *why);
void hm_files_block_print_warnings(const struct hm_block_definition *block);
