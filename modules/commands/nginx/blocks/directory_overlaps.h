/* Finds the blocks of `announce --files` that serve the same files. Only their machine knows the
 * directories, and only a control node knows the restrictions. */
#pragma once

#include "modules/lib/client/block_hooks.h"

/* Implements `list_overlaps` of hm_block_hooks. */
[[nodiscard]] bool hm_directory_overlaps_list(const struct hm_control_client *node, uint16_t port,
                                              struct hm_buf *out);
