/* The port of a guarded block: whether nginx can open it, and what responds there. */
#pragma once

#include "core/base/bytes.h"

enum hm_block_state : uint8_t {
    HM_BLOCK_ABSENT, /* the port is closed, or has another version of the block */
    HM_BLOCK_WORKING,
    HM_BLOCK_UNREADY,
    HM_BLOCK_DENYING, /* the module in the running nginx does not know guarded blocks */
};

/* Returns true if a new block can listen on `port`. Otherwise prints an error. */
[[nodiscard]] bool hm_block_port_is_usable(uint16_t port);
/* Requests the path from hm_block_file_generate once. */
enum hm_block_state hm_block_port_probe(uint16_t port, const char *path);
/* After a reload, repeats the probe for some seconds while the result is HM_BLOCK_ABSENT. */
enum hm_block_state hm_block_port_await_block(uint16_t port, const char *path);
/* After a reload, waits some seconds until nginx has closed `port`. Returns false otherwise. */
bool hm_block_port_await_close(uint16_t port);
