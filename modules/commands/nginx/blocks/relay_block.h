/* The guarded block of `announce --to`. block_kinds.h describes the functions. */
#pragma once

#include "core/base/bytes.h"
#include "modules/lib/client/block_hooks.h"

[[nodiscard]] bool hm_relay_block_write(const struct hm_block_request *request,
                                        struct hm_buf *server, struct hm_buf *readiness);
/* Warns if the application also listens on the network, where no rule of its site applies. */
void hm_relay_block_warn_of_open_target(const struct hm_block_request *request);
