/* The port of a guarded block: whether nginx can open it, and what responds there. A `why` receives
 * a sentence without a final period. */
#pragma once

#include "core/service/block_definition.h"
#include "modules/lib/installed_software/nginx_install.h"

enum hm_block_state : uint8_t {
    HM_BLOCK_ABSENT, /* the port is closed, or has another version of the block */
    HM_BLOCK_WORKING,
    HM_BLOCK_UNREADY,
    HM_BLOCK_DENYING, /* the module in the running nginx does not know this kind of block */
};

/* Returns true if a new block can listen on `port`. */
[[nodiscard]] bool hm_block_port_is_usable(uint16_t port, const struct hm_nginx_install *nginx,
                                           struct hm_buf *why);
/* Requests the path from hm_block_file_generate once. */
enum hm_block_state hm_block_port_probe(uint16_t port, const char *path);
/* After a reload, repeats the probe until `deadline` while the result is HM_BLOCK_ABSENT. */
enum hm_block_state hm_block_port_await_block(uint16_t port, const char *path, hm_ms deadline);
/* After a reload, waits until nginx has closed `port`. Returns false at `deadline`. */
bool hm_block_port_await_close(uint16_t port, hm_ms deadline);

/* Returns true if the block passes requests to a Unix socket that does not exist. */
[[nodiscard]] bool hm_block_lacks_socket(const struct hm_block_definition *block,
                                         struct hm_buf *why);
/* Returns true if a block whose probe had the result `state` cannot serve requests. For
 * HM_BLOCK_WORKING, the fault is at its socket. `user` runs the workers of nginx. */
bool hm_block_port_find_fault(const struct hm_block_definition *block, enum hm_block_state state,
                              const char *user, struct hm_buf *why);
