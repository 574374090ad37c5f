/* The guarded block of `announce --to`. block_kinds.h describes the functions. */
#pragma once

#include "core/base/bytes.h"
#include "core/service/block_definition.h"

void hm_relay_block_write(const struct hm_block_definition *block, struct hm_buf *server,
                          struct hm_buf *readiness);
/* Warns if the application also listens on the network, where no rule of its site applies. */
void hm_relay_block_warn_of_open_target(const struct hm_block_definition *block);
